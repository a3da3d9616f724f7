#include "ops/etcd/etcd_cluster.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <nlohmann/json.hpp>

#include "base/base64.h"
#include "base/text.h"
#include "ops/fleet/fleet.h"
#include "ops/fleet/runtime.h"
#include "ops/secrets/secret_reader.h"
#include "registry/seal.h"
#include "transport/ssh_config.h"

namespace cctl::ops {
namespace {

constexpr char kBundleLocation[] = "(inventory bundle)";  // of a source that no file declares

Result<uint64_t> firstEtcdIncarnation(const registry::Identities& answers,
                                      const registry::QuorumOptions& hosts, bool to_write) {
  std::optional<registry::Membership> builtin;
  for (const auto& [host, answer] : answers) {
    if (!answer || !answer->membership) continue;
    if (!builtin || answer->membership->epoch > builtin->epoch) builtin = answer->membership;
  }
  if (builtin && !registry::isSealed(*builtin))
    return fail(Code::kBadInput,
                "registry.engine is etcd, but the data of {} is in the built-in registry; move it "
                "with 'clusterctl registry migrate --to etcd'",
                hosts.cluster);
  const uint64_t past = highestIncarnation(answers);
  if (past > 0 && !hosts.founds_anew)
    return fail(Code::kFailed,
                "etcd holds no registry of {}, but the hosts remember one; check "
                "registry.endpoints and registry.prefix. If the data is lost, restore etcd from a "
                "snapshot, or deploy each service again",
                hosts.cluster);
  for (const std::string& host : hosts.hosts)
    if (const auto& answer = answers.at(host); to_write && !answer && !hasNoShim(answer.error()))
      return fail(Code::kNoQuorum,
                  "to initialize the registry in etcd, {} must confirm that they hold no built-in "
                  "registry:\n  {}",
                  fmt::join(hosts.hosts, ", "), about(host, answer.error().message));
  return past + 1;
}

constexpr Millis kExaminePatience{5'000};

// Some releases of etcd show their status only to root. A read proves that the member has a leader.
EtcdEndpointReport examineWithoutStatus(EtcdClient& client, const std::string& endpoint) {
  const Deadline deadline = Deadline::in(kExaminePatience);
  const Json range = {{"key", base64Encode(etcdKeyOf(client.options().settings, ""))}};
  const auto read = client.callAt(endpoint, "/v3/kv/range", range, deadline);
  if (!read) return {.endpoint = endpoint, .problem = read.error().message};
  EtcdEndpointReport report{.endpoint = endpoint, .answers = true};
  // Those releases may refuse this too.
  const auto list = client.callAt(endpoint, "/v3/maintenance/alarm", {{"action", "GET"}}, deadline);
  if (list && !etcdField(*list, "alarms").empty())
    report.problem =
        fmt::format("{}: etcd reports {}", endpoint, dumpJson(etcdField(*list, "alarms")));
  return report;
}

EtcdEndpointReport examineEndpoint(EtcdClient& client, const std::string& endpoint) {
  const auto status = client.callAt(endpoint, "/v3/maintenance/status", Json::object(),
                                    Deadline::in(kExaminePatience));
  if (!status && status.error().code == Code::kRefused)
    return examineWithoutStatus(client, endpoint);
  if (!status) return {.endpoint = endpoint, .problem = status.error().message};
  EtcdEndpointReport report{.endpoint = endpoint, .answers = true};
  report.status = EtcdMemberStatus{
      etcdNumber(*status, "leader") == etcdNumber(etcdField(*status, "header"), "member_id"),
      etcdText(*status, "version"), etcdNumber(*status, "dbSize")};
  if (const Json& errors = etcdField(*status, "errors"); !errors.empty())
    report.problem = fmt::format("{}: etcd reports {}", endpoint, dumpJson(errors));
  return report;
}

// A command may prompt, and both the registry's client and the masters' bundle need the password.
Result<std::string> readEtcdPassword(const SecretSource& source, const std::string& directory,
                                     const CancelToken* cancel) {
  const auto read = [&] { return readSecret("registry.password", source, directory, cancel); };
  if (source.kind != SecretSource::Kind::kCommand) return read();
  static std::mutex mutex;
  static std::map<std::pair<std::string, std::vector<std::string>>, std::string> answers;
  const std::lock_guard lock(mutex);
  std::string& answer = answers[{directory, source.command}];
  if (answer.empty()) {
    CCTL_TRY(answer, read());
  }
  return answer;
}

}  // namespace

SecretSource bundledEtcdPassword(const std::string& path) {
  return {.kind = SecretSource::Kind::kFile, .name = path, .where = {kBundleLocation}};
}

EtcdOptions etcdOptionsOf(const Inventory& inventory, const CancelToken* cancel) {
  EtcdOptions options{*inventory.etcd};
  EtcdSettings& settings = options.settings;
  for (std::string* path : {&settings.ca_file, &settings.cert_file, &settings.key_file})
    *path = ssh::expandTilde(*path, ssh::homeDirectory());
  if (settings.password)
    options.password = [source = *settings.password, directory = inventory.directory, cancel] {
      return readEtcdPassword(source, directory, cancel);
    };
  if (settings.password && settings.password->where.file == kBundleLocation)
    options.password_file = settings.password->name;
  return options;
}

registry::Identities identifyHosts(registry::AcceptorLinks& links,
                                   const registry::QuorumOptions& hosts) {
  std::vector<std::string> all = hosts.hosts;
  all.insert(all.end(), hosts.others.begin(), hosts.others.end());
  return registry::QuorumRegisters(links, hosts).identities(all);
}

uint64_t highestIncarnation(const registry::Identities& answers) {
  uint64_t highest = 0;
  for (const auto& [host, answer] : answers)
    if (answer) highest = std::max({highest, answer->incarnation, answer->epoch.incarnation});
  return highest;
}

std::unique_ptr<EtcdRegisters> openEtcdRegisters(EtcdOptions options,
                                                 registry::AcceptorLinks& links,
                                                 registry::QuorumOptions hosts) {
  return std::make_unique<EtcdRegisters>(
      std::move(options), [&links, cluster = std::move(hosts)](bool to_write) {
        return firstEtcdIncarnation(identifyHosts(links, cluster), cluster, to_write);
      });
}

EtcdReport examineEtcd(EtcdRegisters& registers) {
  const EtcdSettings& settings = registers.client().options().settings;
  EtcdReport report{settings.prefix};
  report.config = registers.readConfig();
  if (!report.config)
    report.problem = report.config.error();
  else if (const auto locks = registers.list("lock/"); !locks)
    report.problem = locks.error();
  const size_t count = settings.endpoints.size();
  report.endpoints.resize(count);
  systemRuntime().forEach(count, count, [&](size_t i) {
    report.endpoints[i] = examineEndpoint(registers.client(), settings.endpoints[i]);
  });
  return report;
}

Result<EtcdConfig> planEtcdRecovery(EtcdRegisters& registers, const registry::Identities& hosts) {
  CCTL_TRY(EtcdConfig config, registers.readConfig());
  CCTL_CHECK(refuseClosed(config));
  if (config.state == EtcdConfig::State::kAbsent)
    return fail(Code::kNotFound,
                "etcd holds no registry under {}; restore it with 'etcdutl snapshot restore' first",
                registers.client().options().settings.prefix);
  config.incarnation = std::max(config.incarnation, highestIncarnation(hosts)) + 1;
  return config;
}

}  // namespace cctl::ops
