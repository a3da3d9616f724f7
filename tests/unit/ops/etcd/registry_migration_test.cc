// A migration of the registry is safe at every instant, with a real etcd.
#include "ops/etcd/registry_migration.h"

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/base64.h"
#include "http/server.h"
#include "ops/etcd/etcd_cluster.h"
#include "ops/state/registry_care.h"
#include "registry/seal.h"
#include "unit/ops/etcd/etcd_server.h"
#include "unit/ops/state/memory_registry_hosts.h"

namespace cctl::test::registry_hosts {
namespace {

constexpr Millis kPatient{120'000};
constexpr bool kEtcd = true;
constexpr bool kBuiltin = false;

// A cluster with both engines. Its register "count" holds the number of acknowledged writes.
class TwoEngines {
 public:
  TwoEngines(const EtcdServer& server, size_t size, bool starts_in_etcd) {
    for (size_t i = 1; i <= size; ++i) options.hosts.push_back(fmt::format("h{}", i));
    options.founds_anew = true;  // as in a deploy, which is the boldest rival
    etcd.settings.endpoints = server.endpoints();
    etcd.attempt = etcd.operation = kPatient;
    useNewPrefix();
    for (const char* key : {"count", "constant"}) must(open(starts_in_etcd)->write(key, 0, {"0"}));
  }

  void useNewPrefix() { etcd.settings.prefix = "/test/" + randomHex(4) + "/"; }

  std::unique_ptr<registry::Registers> open(bool in_etcd) {
    if (in_etcd) return ops::openEtcdRegisters(etcd, hosts, options);
    return std::make_unique<registry::QuorumRegisters>(hosts, options);
  }

  // Whether the engine takes a write. If it can be read at all, it must have every earlier one.
  bool accepts(bool in_etcd) {
    const auto registers = open(in_etcd);
    const auto held = registers->read("count");
    if (!held) return false;
    CHECK(held->value.text == std::to_string(count_));
    CHECK(must(registers->write("count", held->revision, {std::to_string(++count_)})).swapped);
    return true;
  }
  void checkOnlyAccepts(bool in_etcd) {
    CHECK(accepts(in_etcd));
    CHECK(must(open(in_etcd)->read("constant")).value.text == "0");
    CHECK_FALSE(open(!in_etcd)->write("rival", 0, {"1"}));
  }

  // It stops before the step whose description starts with `stop_at`.
  Result<ops::RegistryMigrated> migrate(bool to_etcd, const std::string& stop_at = "no step") {
    return run(to_etcd, etcd, hosts, stop_at);
  }

  // Requests to etcd go through a proxy, so that they count as effects too.
  void migrate(bool to_etcd, Interruption& interruption) {
    http::Client client;
    const auto relay = [&](const http::Request& request, const CancelToken&) {
      if (!interruption.allows(request.body.contains("request_put")))
        return http::Response{400, {}, R"({"code":7,"message":"killed"})"};
      const http::ClientRequest copy{
          "POST", etcd.settings.endpoints[0] + request.target, {}, request.body};
      return client.send(copy, Deadline::in(kPatient)).value_or(http::Response{502});
    };
    const auto proxy = must(http::Server::start({}, relay));
    ops::EtcdOptions proxied = etcd;
    proxied.settings.endpoints = {fmt::format("http://127.0.0.1:{}", proxy->port())};
    (void)run(to_etcd, proxied, interruption, "no step");
  }

  MemoryHosts hosts;
  registry::QuorumOptions options = optionsFor({});
  ops::EtcdOptions etcd;

 private:
  Result<ops::RegistryMigrated> run(bool to_etcd, const ops::EtcdOptions& address,
                                    registry::AcceptorLinks& links, const std::string& stop_at) {
    const auto before_step = [&](const std::string& step) -> Result<void> {
      if (step.starts_with(stop_at)) return fail(Code::kCancelled, "stopped by the test");
      return {};
    };
    const ops::RegistryMigration migration{address, links, options, before_step,
                                           [](const std::string&) { return Result<void>(); }};
    return to_etcd ? ops::migrateToEtcd(migration) : ops::migrateToBuiltin(migration);
  }

  int count_ = 0;
};

struct Route {
  bool to_etcd = false;
  bool is_return = false;  // the target holds a sealed copy
};

// Returns whether the migration had that many effects.
using SweepRound = bool (*)(TwoEngines& cluster, Route route, int effect);

bool killRound(TwoEngines& cluster, Route route, int effect) {
  Interruption kill(cluster.hosts, effect);
  cluster.migrate(route.to_etcd, kill);
  const bool etcd_accepts = cluster.accepts(kEtcd);
  // Until they are reserved, hosts that never held the registry are as unused as they were.
  const bool may_be_unused = !route.to_etcd && !route.is_return && etcd_accepts;
  if (may_be_unused && cluster.open(kBuiltin)->write("rival", 0, {"1"})) {
    CHECK(codeOf(cluster.migrate(kBuiltin)) == Code::kRefused);
    CHECK(cluster.accepts(kEtcd));
    return true;
  }
  const bool builtin_accepts = !may_be_unused && cluster.accepts(kBuiltin);
  CHECK_FALSE((etcd_accepts && builtin_accepts));
  if (!etcd_accepts && !builtin_accepts) CHECK_FALSE(cluster.migrate(!route.to_etcd));
  must(cluster.migrate(route.to_etcd));
  cluster.checkOnlyAccepts(route.to_etcd);
  return kill.hasHappened();
}

// While it stalls, others complete the migration, and then one in the other direction.
bool overtake(TwoEngines& cluster, Route route, int effect, bool starts_third) {
  Interruption stall(cluster.hosts, effect, [&] {
    for (const bool to_etcd : {route.to_etcd, !route.to_etcd}) {
      CHECK(cluster.migrate(to_etcd));
      CHECK(cluster.accepts(to_etcd));
    }
    if (starts_third) CHECK_FALSE(cluster.migrate(route.to_etcd, "copying"));
  });
  cluster.migrate(route.to_etcd, stall);
  if (!stall.hasHappened()) return false;
  if (starts_third) must(cluster.migrate(route.to_etcd));
  cluster.checkOnlyAccepts(starts_third == route.to_etcd);
  return true;
}

bool isFullRun() {
  const char* variants = std::getenv("TEST_VARIANTS");
  return variants != nullptr && std::string_view(variants) == "all";
}

// Tries every `stride`th effect of each route.
void sweep(const EtcdServer& server, SweepRound round, size_t size, int stride) {
  for (const Route route :
       {Route{kEtcd, false}, {kEtcd, true}, {kBuiltin, false}, {kBuiltin, true}}) {
    for (int effect = stride / 2;; effect += stride) {
      INFO(fmt::format("{} hosts, to etcd: {}, return: {}, effect {}", size, route.to_etcd,
                       route.is_return, effect));
      TwoEngines cluster(server, size, route.to_etcd == route.is_return);
      if (route.is_return) must(cluster.migrate(!route.to_etcd));
      REQUIRE(cluster.accepts(!route.to_etcd));
      if (!round(cluster, route, effect)) break;
    }
  }
}

void checkOtherDataInEtcd(const EtcdServer& server) {
  TwoEngines cluster(server, 1, kBuiltin);
  must(cluster.migrate(kEtcd));
  CHECK_FALSE(cluster.migrate(kBuiltin, "copying"));
  cluster.hosts.wipe("h1");
  must(cluster.open(kBuiltin)->write("second registry", 0, {"1"}));
  CHECK(codeOf(cluster.migrate(kEtcd)) == Code::kRefused);
  CHECK(codeOf(cluster.migrate(kBuiltin)) == Code::kRefused);
  cluster.hosts.wipe("h1");
  must(cluster.migrate(kBuiltin));
  cluster.checkOnlyAccepts(kBuiltin);

  ops::EtcdClient client(cluster.etcd);
  const std::string config = base64Encode(cluster.etcd.settings.prefix + "config");
  must(client.call("/v3/kv/deleterange", {{"key", config}}));
  CHECK(codeOf(cluster.migrate(kEtcd)) == Code::kRefused);
}

// The hosts have the only complete copy, and the command names another cluster's prefix.
void checkOtherDataOnHosts(const EtcdServer& server) {
  TwoEngines cluster(server, 1, kBuiltin);
  CHECK_FALSE(cluster.migrate(kEtcd, "copying"));
  const ops::EtcdOptions own = std::exchange(cluster.etcd, TwoEngines(server, 1, kEtcd).etcd);
  CHECK(codeOf(cluster.migrate(kBuiltin)) == Code::kRefused);
  cluster.etcd = own;
  must(cluster.migrate(kEtcd));
  cluster.checkOnlyAccepts(kEtcd);
}

void checkObsoletePrefix(const EtcdServer& server) {
  TwoEngines cluster(server, 1, kEtcd);
  CHECK_FALSE(cluster.migrate(kBuiltin, "copying"));
  const ops::EtcdOptions first = cluster.etcd;
  cluster.useNewPrefix();
  CHECK(codeOf(cluster.migrate(kEtcd)) == Code::kRefused);  // the hosts have no data yet
  const ops::EtcdOptions second = std::exchange(cluster.etcd, first);
  must(cluster.migrate(kBuiltin));
  cluster.etcd = second;
  must(cluster.migrate(kEtcd));
  cluster.etcd = first;
  CHECK(codeOf(cluster.migrate(kBuiltin)) == Code::kRefused);
  cluster.etcd = second;
  cluster.checkOnlyAccepts(kEtcd);
}

// h3 misses the seal, and a forced recovery reopens the registry there.
void recoverFromH3(TwoEngines& cluster) {
  cluster.hosts.down = {"h1", "h2"};
  const registry::Beginning beginning =
      must(registry::planRecovery({{"h3", must(cluster.hosts.answer("h3"))}}, {}));
  cluster.options.hosts = {"h3"};
  must(registry::QuorumRegisters(cluster.hosts, cluster.options).recover(beginning));
}

void checkMemberThatMissedTheSeal(const EtcdServer& server) {
  TwoEngines cluster(server, 3, kBuiltin);
  cluster.hosts.down = {"h3"};
  SUBCASE("its data is obsolete") {
    must(cluster.migrate(kEtcd));
    cluster.hosts.down.clear();
    Interruption kill(cluster.hosts, 3);  // after the seal in etcd, h1 and h2
    cluster.migrate(kBuiltin, kill);
    REQUIRE_FALSE(registry::isSealed(*must(cluster.hosts.answer("h3")).membership));
    must(cluster.migrate(kBuiltin));
    cluster.checkOnlyAccepts(kBuiltin);
  }
  SUBCASE("a registry that was recovered from it is not overwritten") {
    must(cluster.migrate(kEtcd));
    recoverFromH3(cluster);
    CHECK(codeOf(cluster.migrate(kBuiltin)) == Code::kRefused);
  }
  SUBCASE("a recovery from it makes the migration copy everything again") {
    CHECK_FALSE(cluster.migrate(kEtcd, "opening"));
    recoverFromH3(cluster);
    CHECK(cluster.accepts(kBuiltin));
    must(cluster.migrate(kEtcd));
    cluster.checkOnlyAccepts(kEtcd);
  }
}

void checkDisksLostDuringTheCopy(const EtcdServer& server) {
  for (const size_t lost : {1U, 2U, 3U}) {
    CAPTURE(lost);
    TwoEngines cluster(server, 3, kEtcd);
    CHECK_FALSE(cluster.migrate(kBuiltin, "opening"));
    for (size_t i = 0; i < lost; ++i) cluster.hosts.wipe(cluster.options.hosts[i]);
    if (lost == 2) {
      Inventory inventory;
      inventory.host_order = inventory.registry_hosts = {HostName("h3")};
      registry::QuorumRegisters registers(cluster.hosts, cluster.options);
      CHECK(codeOf(ops::planRegistryRecovery(registers, inventory, {})) == Code::kRefused);
    }
    must(cluster.migrate(kBuiltin));
    cluster.checkOnlyAccepts(kBuiltin);
  }
}

// One server for all tests of this file, or null without etcd.
const EtcdServer* migrationServer() {
  static const auto kServer = EtcdServer::isInstalled() ? std::make_unique<EtcdServer>(1) : nullptr;
  if (!kServer) MESSAGE("skipped: etcd is not installed");
  return kServer.get();
}

TEST_CASE("registry migration: a kill at any effect leaves one registry, with all data") {
  const EtcdServer* server = migrationServer();
  if (server == nullptr) return;
  sweep(*server, killRound, 1, isFullRun() ? 1 : 3);
  sweep(*server, killRound, 3, isFullRun() ? 1 : 47);
}

TEST_CASE("registry migration: one that stalls at any effect cannot undo later ones") {
  const EtcdServer* server = migrationServer();
  if (server == nullptr) return;
  const SweepRound two = [](TwoEngines& c, Route r, int e) { return overtake(c, r, e, false); };
  const SweepRound three = [](TwoEngines& c, Route r, int e) { return overtake(c, r, e, true); };
  for (const SweepRound round : {two, three}) {
    sweep(*server, round, 1, isFullRun() ? 1 : 19);
    if (isFullRun()) sweep(*server, round, 3, 7);
  }
}

TEST_CASE("registry migration: it overwrites only data from which its source descends") {
  const EtcdServer* server = migrationServer();
  if (server == nullptr) return;
  checkOtherDataInEtcd(*server);
  checkOtherDataOnHosts(*server);
  checkObsoletePrefix(*server);
}

TEST_CASE("registry migration: a member has missed the seal") {
  if (const EtcdServer* server = migrationServer()) checkMemberThatMissedTheSeal(*server);
}

TEST_CASE("registry migration: it resumes after members of the target have lost their disks") {
  if (const EtcdServer* server = migrationServer()) checkDisksLostDuringTheCopy(*server);
}

}  // namespace
}  // namespace cctl::test::registry_hosts
