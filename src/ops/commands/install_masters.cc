#include "ops/commands/install_masters.h"
#include "ops/artifacts/release_source.h"

#include <algorithm>

#include "base/digest.h"
#include "base/temp_dir.h"
#include "base/text.h"
#include "model/config/master_service.h"
#include "model/core/host_paths.h"
#include "ops/artifacts/specs.h"
#include "ops/artifacts/stage.h"
#include "ops/checkout/checkout.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/commands/retire.h"
#include "ops/commands/roll_out.h"
#include "ops/masters/authorized_keys.h"
#include "ops/masters/bundle_loading.h"
#include "ops/masters/bundle_push.h"
#include "ops/masters/master_binary.h"
#include "ops/masters/master_release.h"
#include "ops/masters/sign_off_guard.h"
#include "ops/state/supervision.h"
#include "protocol/stored_secrets.h"
#include "transport/login_advice.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr Millis kElectionTimeout{60'000};
constexpr Millis kElectionPoll{200};

using Connections = std::vector<HostConnection*>;

Result<void> checkMasterNameIsFree(const Inventory& inventory) {
  if (isMasterService(inventory, ServiceName(kMasterService))) return {};
  return fail(Code::kBadInput,
              "the inventory has a service named {}, which installed masters use; rename it",
              kMasterService);
}

Result<void> checkAllSucceeded(const Connections& hosts, const std::vector<Result<void>>& results) {
  HostErrors errors;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!results[i]) errors.emplace(hosts[i]->name, results[i].error());
  if (errors.empty()) return {};
  return fail(describeHostErrors(errors));
}

// The key, the bundles and the binaries of a master that no longer runs on these hosts.
Result<void> removeMasterFiles(Operation& operation, const Connections& hosts) {
  pruneMasterFiles(operation, hosts, "");
  const auto remove = [&](HostConnection* host) -> Result<void> {
    const std::string directory = paths::masterDir(host->root);
    CCTL_TRY(const release::ProbedHost probed,
             askFacts(*host, {"path:" + directory}, operation.cancel));
    if (probed.paths.contains(directory))
      CCTL_CHECK(runAsShimUser(operation, *host, {"rm", "-rf", "--", directory}));
    CCTL_CHECK(host->shim->call<protocol::Empty>(
        protocol::SecretsRemoveRequest{kMasterService, operation.caller(0)},
        Deadline::in(kRequestTimeout)));
    return {};
  };
  return checkAllSucceeded(hosts, doForEach(operation.fleet, hosts, remove));
}

// Without either list of hosts in the inventory, installed masters stay where they are.
Result<std::vector<HostName>> wantedMasterHosts(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  if (inventory.serve.names_hosts || !inventory.has_default_registry) return inventory.serve.hosts;
  CCTL_TRY(const MasterRecord record, readMasterRecord(operation.registers));
  std::vector<HostName> hosts = inventory.host_order;
  std::erase_if(hosts, [&](const HostName& host) { return !record.keys.contains(host); });
  return hosts.size() == inventory.serve.hosts.size() ? hosts : inventory.serve.hosts;
}

Result<std::vector<HostName>> chooseMasterHosts(Operation& operation) {
  CCTL_TRY(std::vector<HostName> hosts, wantedMasterHosts(operation));
  CCTL_TRY(const std::set<HostName> drained, readDrained(operation.registers));
  for (const HostName& host : drained)
    if (std::erase(hosts, host) > 0)
      operation.events.warning(host.str(), "gets no master, because it is drained");
  if (hosts.empty())
    return fail(
        Code::kRefused,
        "all hosts of serve.hosts are drained; undrain one, or name others in cluster.yaml");
  return hosts;
}

Result<MasterRecord> collectKeys(Operation& operation, const Connections& masters,
                                 const Version& version) {
  const auto answers =
      forEachOf<std::vector<std::string>>(operation.fleet, masters, [&](HostConnection* host) {
        return askMasterBinary(operation, *host, version, "--show-key");
      });
  MasterRecord record;
  for (size_t i = 0; i < masters.size(); ++i) {
    if (!answers[i]) return fail(answers[i].error());
    const std::vector<std::string>& keys = *answers[i];
    if (keys.size() != 2 || !isMasterKey(keys[0]) || !isEcdsaMasterKey(keys[1]))
      return fail(Code::kFailed, "{}: the master's binary printed no public key", masters[i]->name);
    record.keys[masters[i]->name] = keys[0];
    record.ecdsa_keys[masters[i]->name] = keys[1];
  }
  return record;
}

Result<Bundle> bundleToInstall(Operation& operation, const MasterRoutes& routes) {
  CCTL_TRY(Bundle own, makeBundle(operation.inventory(), routes, operation.cancel));
  CCTL_TRY(const MasterRecord record, readMasterRecord(operation.registers));
  if (record.keys.empty()) return own;
  const Result<Bundle> current = fetchBundle(operation.fleet, record);
  if (current) return guardSignOff(operation, *current, std::move(own));
  if (current.error().code != Code::kNotFound) return fail(current.error());
  operation.warnOnce(
      "", "no reachable host has the previous inventory, so this one's sign_off applies");
  return own;
}

// Authorizes the keys on `hosts`, and stores the bundle on `masters`. Returns its digest.
Result<std::string> supplyMasters(Operation& operation, const Connections& hosts,
                                  const Connections& masters, const MasterRecord& record,
                                  MasterRoutes& routes) {
  if (const HostErrors errors = authorizeOn(operation, hosts, record, routes); !errors.empty())
    return fail(describeHostErrors(errors));
  CCTL_TRY(const Bundle bundle, bundleToInstall(operation, routes));
  CCTL_CHECK(
      checkAllSucceeded(masters, doForEach(operation.fleet, masters, [&](HostConnection* host) {
                          return storeBundle(*host, bundle, operation.caller(0));
                        })));
  CCTL_CHECK(recordBundleCommit(operation, bundleDigest(bundle), ""));
  return bundleDigest(bundle);
}

// Whether a failed login already says what to do. The master's binary reports it as text. Such a
// login has failed before it tried its key.
bool hasOwnAdvice(const std::string& problem) {
  return problem.contains(ssh::kKeyExchangeAdvice) || problem.contains(ssh::kPenaltyAdvice);
}

Result<void> checkReach(Operation& operation, const Connections& hosts, const Connections& masters,
                        const Version& version, const std::string& bundle,
                        const MasterRecord& record) {
  const auto answers =
      forEachOf<std::vector<std::string>>(operation.fleet, masters, [&](HostConnection* host) {
        return askMasterBinary(operation, *host, version, "--try-bundle=" + bundle);
      });
  constexpr size_t kMostShown = 10;
  std::vector<std::string> problems;
  const HostConnection* example = nullptr;
  for (size_t i = 0; i < masters.size(); ++i) {
    if (!answers[i]) return fail(answers[i].error());
    for (const HostConnection* host : hosts) {
      const std::string problem =
          problemInAnswers(*answers[i], host->name.str()).value_or("it did not try");
      if (problem.empty()) continue;
      if (example == nullptr && !hasOwnAdvice(problem)) example = host;
      problems.push_back(fmt::format("{} cannot reach {}: {}", masters[i]->name, host->name,
                                     withoutHost(host->name, problem)));
    }
  }
  if (problems.empty()) return {};
  const size_t count = problems.size();
  problems.resize(std::min(count, kMostShown));
  const std::string text = fmt::format("no master was deployed, because {} failed:\n  {}",
                                       counted(count, "login"), fmt::join(problems, "\n  "));
  if (example == nullptr) return fail(Code::kFailed, "{}", text);
  return fail(
      Code::kFailed,
      "{}\nMasters connect directly to each "
      "host's sshd. If the keys of {} are managed elsewhere, authorize these lines for user "
      "{}, and run this command again:\n{}",
      text, example->name, example->linkInfo().user,
      fmt::join(authorizedLines(operation.inventory().cluster, example->root, record.keys,
                                record.ecdsa_keys),
                "\n"));
}

Result<DeployOutcome> deployMasters(Operation& operation, const MastersRequest& request, Spec spec,
                                    const ReleaseSource& release) {
  const ChangeOptions options{.lock_wait = request.lock_wait,
                              .skip_unreachable = request.skip_unreachable,
                              .evidence = request.evidence,
                              .is_step = true};
  WantedService masters{.service = release.info.service,
                        .action = "install",
                        .options = {options},
                        .inventory = std::make_shared<const Inventory>(
                            withSpec(operation.inventory(), std::move(spec))),
                        .version = release.info.version,
                        .starts_if_stopped = true};
  CCTL_CHECK(setRelease(release, masters));
  Wanted wanted{.settings = CheckoutUse::kRestore};
  wanted.add(std::move(masters));
  return rollOut(operation, wanted).transform(combineOutcomes);
}

Result<std::string> awaitLeader(Operation& operation) {
  for (const Timer timer(operation.runtime(), kElectionTimeout); !timer.passed();) {
    CCTL_TRY(const Supervision supervision, readSupervision(operation.registers));
    if (supervision.has_leader) return supervision.leader.name;
    CCTL_CHECK(operation.runtime().sleep(kElectionPoll, operation.cancel));
  }
  return fail(Code::kPartial,
              "the masters run, but have elected no leader; see 'clusterctl logs {}'",
              kMasterService);
}

// The masters' known ways to log in to each host. If the previous masters are lost, an install
// finds them all anew, except those of the skipped hosts.
Result<MasterRoutes> routesToKeep(Operation& operation, const MasterRecord& record,
                                  const std::vector<HostName>& skipped) {
  Result<MasterRoutes> routes = knownRoutes(operation, record);
  if (routes || routes.error().code != Code::kNotFound) return routes;
  for (const HostName& host : skipped)
    operation.events.warning(host.str(),
                             "the masters cannot log in there until 'clusterctl sync' reaches it");
  return MasterRoutes();
}

// The digest of the bundle's certificate. It is part of the masters' spec, so that a renewal
// restarts them.
std::string certificateDigest(const Bundle& bundle) {
  const auto found = bundle.find(std::string("files/") + kBundledTlsCert);
  return found == bundle.end() ? "" : sha256Hex(found->second).substr(0, 12);
}

}  // namespace

Result<MastersOutcome> installMasters(Operation& operation, const MastersRequest& request) {
  const Inventory& inventory = operation.inventory();
  CCTL_CHECK(checkMasterNameIsFree(inventory));
  CCTL_TRY(const Bundle without_routes, makeBundle(inventory, {}, operation.cancel));
  CCTL_CHECK(checkCommitted(operation));
  operation.events.phase("connecting to " + counted(inventory.hosts.size(), "host"));
  operation.fleet.begin(inventory.registry_hosts, Need::kPlaced);
  operation.fleet.begin(allHosts(inventory), Need::kPlaced);
  CCTL_CHECK(checkNotOutdated(operation, [](const std::string&) { return true; }));
  CCTL_TRY(const ReleaseSource release,
           releaseOfProgram(ServiceName(kMasterService), request.program, operation.cancel));

  MastersOutcome outcome;
  outcome.version = release.info.version;
  CCTL_TRY(const ConcernedHosts all, awaitConcerned(operation, allHosts(inventory),
                                                    request.skip_unreachable ? kAnyNumber : 0));
  outcome.skipped = all.skipped;
  CCTL_TRY(outcome.masters, chooseMasterHosts(operation));
  const auto is_skipped = [&](const HostName& host) {
    return std::ranges::count(all.skipped, host) > 0;
  };
  if (request.drops_unreachable && !std::ranges::all_of(outcome.masters, is_skipped)) {
    for (const HostName& host : outcome.masters)
      if (is_skipped(host))
        operation.events.warning(host.str(),
                                 "has no master from now on, because it is unreachable; run "
                                 "'clusterctl bootstrap' again when it is back");
    std::erase_if(outcome.masters, is_skipped);
  }
  CCTL_TRY(const Connections masters, requireHosts(operation, outcome.masters));
  const bool as_root = std::all_of(masters.begin(), masters.end(),
                                   [](const HostConnection* host) { return host->hello.uid == 0; });
  CCTL_TRY(Spec spec, masterSpec(inventory.serve, outcome.masters, outcome.version, as_root,
                                 certificateDigest(without_routes)));
  CCTL_TRY(const MasterRecord before, readMasterRecord(operation.registers));
  CCTL_TRY(MasterRoutes routes, routesToKeep(operation, before, all.skipped));
  std::erase_if(routes, [&](const auto& one) {
    return operation.inventory().findHost(one.first) == nullptr;
  });

  operation.events.phase("pushing clusterctl to " + counted(masters.size(), "host"));
  CCTL_CHECK(stageRelease(operation, {release, spec.manifest, ""}, masters));
  CCTL_TRY(MasterRecord after, collectKeys(operation, masters, outcome.version));

  // Masters that are being replaced keep their access until the deploy has stopped them.
  MasterRecord during = after;
  during.keys.insert(before.keys.begin(), before.keys.end());
  during.ecdsa_keys.insert(before.ecdsa_keys.begin(), before.ecdsa_keys.end());
  operation.events.phase("authorizing the masters on " + counted(all.connected.size(), "host"));
  CCTL_TRY(during.bundle, supplyMasters(operation, all.connected, masters, during, routes));
  operation.events.phase("checking that each master reaches every host");
  CCTL_CHECK(checkReach(operation, all.connected, masters, outcome.version, during.bundle, after));
  const Bundle local = localEntriesOf(without_routes);
  CCTL_CHECK(recordCheckout(operation, wholeCheckout(), &local));
  CCTL_CHECK(replaceMasterRecord(operation.registers, before, during));

  CCTL_TRY(outcome.deployed, deployMasters(operation, request, std::move(spec), release));
  if (outcome.deployed.error || !outcome.deployed.failures.empty()) return outcome;

  after.bundle = during.bundle;
  if (after.keys != during.keys) {
    CCTL_TRY(after.bundle, supplyMasters(operation, all.connected, masters, after, routes));
    CCTL_CHECK(replaceMasterRecord(operation.registers, during, after));
    Connections former = all.connected;
    std::erase_if(former, [&](const HostConnection* host) {
      return after.keys.contains(host->name) || !before.keys.contains(host->name);
    });
    CCTL_CHECK(removeMasterFiles(operation, former));
  }
  pruneMasterFiles(operation, masters, after.bundle);
  CCTL_TRY(outcome.leader, awaitLeader(operation));
  CCTL_CHECK(awaitBundleLoaded(operation, outcome.masters));
  return outcome;
}

Result<MastersOutcome> uninstallMasters(Operation& operation, const MastersRequest& request) {
  const Inventory& inventory = operation.inventory();
  const ServiceName service(kMasterService);
  CCTL_CHECK(checkMasterNameIsFree(inventory));
  operation.fleet.begin(allHosts(inventory), Need::kStarted);
  CCTL_TRY(const ConcernedHosts all, awaitConcerned(operation, allHosts(inventory),
                                                    request.skip_unreachable ? kAnyNumber : 0));
  MastersOutcome outcome;
  outcome.skipped = all.skipped;
  CCTL_TRY(const MasterRecord record, readMasterRecord(operation.registers));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  if (!desired.placement.empty() || !desired.version.empty()) {
    CCTL_TRY(const RetireOutcome retired,
             retire(operation, {{.lock_wait = request.lock_wait,
                                 .skip_unreachable = request.skip_unreachable,
                                 .is_step = true},
                                service}));
    if (!retired.failed.empty()) return fail(describeHostErrors(retired.failed));
    for (const Placed& one : retired.removed) outcome.masters.push_back(one.host);
  }
  // Clear the record first, so that no other command authorizes the keys again.
  if (!record.keys.empty()) CCTL_CHECK(replaceMasterRecord(operation.registers, record, {}));
  operation.events.phase("removing the masters' keys and files");
  MasterRoutes unused;
  const HostErrors errors = authorizeOn(operation, all.connected, {}, unused);
  CCTL_CHECK(removeMasterFiles(operation, all.connected));
  if (!errors.empty()) return fail(describeHostErrors(errors));
  return outcome;
}

HostErrors revokeMastersOn(Operation& operation, const std::vector<HostConnection*>& hosts) {
  MasterRoutes unused;
  HostErrors errors = authorizeOn(operation, hosts, {}, unused);
  std::vector<HostName> staying = allHosts(operation.inventory());
  for (const HostConnection* host : hosts) std::erase(staying, host->name);
  operation.fleet.begin(staying, Need::kShim);
  Connections watched = connectedOf(operation.fleet, staying);
  std::erase_if(watched, [](const HostConnection* host) { return !host->hello.watched; });
  if (watched.empty()) return errors;
  const MasterRecord record = readMasterRecord(operation.registers).value_or(MasterRecord());
  if (record.keys.empty()) return errors;
  // Authorize the keys again on the remaining hosts, which may share a home directory with one of
  // `hosts`.
  for (const auto& [host, error] : authorizeOn(operation, watched, record, unused))
    operation.events.warning(host.str(), withoutHost(host, error.message));
  for (const HostConnection* host : hosts)
    if (record.keys.contains(host->name))
      operation.events.warning(host->name.str(),
                               "the other hosts still accept the key of its master; name other "
                               "`serve.hosts`, and run 'clusterctl serve --install'");
  return errors;
}

Result<bool> needsNewInstall(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  const ServiceName service(kMasterService);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  if (desired.spec_digest.empty() || !isMasterService(inventory, service)) return false;
  CCTL_TRY(const Spec deployed, fetchSpec(operation, service, desired.spec_digest,
                                          hostsOf(placementOf(service, desired))));
  CCTL_TRY(const Bundle bundle, makeBundle(inventory, {}, operation.cancel));
  CCTL_TRY(const std::vector<HostName> hosts, wantedMasterHosts(operation));
  CCTL_TRY(const Spec wanted,
           masterSpec(inventory.serve, hosts, deployed.version, false, certificateDigest(bundle)));
  CCTL_TRY(const std::set<HostName> drained, readDrained(operation.registers));
  const auto inputs = [&](const Manifest& of) {
    std::set<HostName> placed = drained;
    placed.insert(of.place.hosts.begin(), of.place.hosts.end());
    return std::pair(placed, of.source.find("run")->canonical());
  };
  return inputs(deployed.manifest) != inputs(wanted.manifest);
}

}  // namespace cctl::ops
