#include "ops/engine/sync.h"

#include <algorithm>

#include "model/config/dependency_graph.h"
#include "ops/artifacts/lost_sign_off.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/effects/host_settings.h"
#include "ops/effects/name_push.h"
#include "ops/engine/returned_keepers.h"
#include "ops/fleet/fleet_acceptors.h"
#include "ops/ingress/ingress_steps.h"
#include "ops/masters/checkout_push.h"
#include "ops/ports/peers.h"
#include "ops/rendering/deployed.h"
#include "ops/serving_checks/replica_set.h"
#include "ops/state/registry_care.h"
#include "protocol/names.h"
#include "registry/seal.h"

namespace cctl::ops {
namespace {

// Counts the services of which each host has older endpoints than the registry.
Result<void> findBehind(Operation& operation, const std::vector<HostConnection*>& hosts,
                        SyncOutcome& outcome) {
  CCTL_TRY(const auto all, readAllEndpoints(operation.registers));
  const protocol::NamesRequest request{"", true};
  const auto replies = callEach<protocol::NamesReply>(
      operation, hosts, [&](const HostConnection&) { return request; }, operation.cancel);
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!replies[i]) continue;
    std::map<std::string, uint64_t> has;
    for (const protocol::NamedService& one : replies[i]->services) has[one.service] = one.revision;
    for (const auto& [service, endpoints] : all)
      if (has[service.str()] < endpoints.revision) ++outcome.behind[hosts[i]->name];
  }
  return {};
}

// Who says what the registry is: any other may hold what was left of one that is no more.
std::vector<HostConnection*> keepersOf(Operation& operation) {
  return connectedOf(operation.fleet, operation.inventory().registry_hosts);
}

// The quorum went on without them, and the next member that fails may end it.
void warnOfMembers(Operation& operation) {
  Greetings greetings;
  for (const HostConnection* host : keepersOf(operation))
    if (!host->bare) greetings.emplace(host->name.str(), host->hello);
  for (const MemberReport& member : membersNotServing(greetings))
    operation.events.warning(
        member.member.host,
        "takes no part in the registry, which goes on without it: " + member.why);
}

// As the hosts knew it when they were connected to.
std::optional<registry::Membership> newestKnown(Operation& operation) {
  std::vector<registry::HostIdentity> said;
  for (const HostConnection* host : keepersOf(operation))
    if (host->hello.membership) said.push_back({host->name.str(), acceptorOf(host->hello)});
  const auto newest = registry::newestMembership(said, registry::clusterOfMost(said));
  return newest ? *newest : std::nullopt;
}

// Old and new members decide together, which costs a quorum of both.
void warnOfMemberChange(Operation& operation) {
  if (const auto newest = newestKnown(operation); newest && newest->old)
    operation.events.warning("",
                             "a change of the registry's members is in progress or incomplete; "
                             "'clusterctl sync' resumes it");
}

// Members that the registry was recovered without, and that are back: a majority of them would go
// on as the registry of before, for whoever has an inventory of then.
void endOlderRegistry(Operation& operation, const std::vector<HostConnection*>& hosts) {
  const auto newest = newestKnown(operation);
  if (!newest) return;
  std::vector<HostConnection*> older;
  for (HostConnection* host : hosts)
    if (const auto& membership = host->hello.membership;
        membership && membership->epoch.incarnation < newest->epoch.incarnation)
      older.push_back(host);
  (void)callEach<protocol::AcceptorReply>(
      operation, older,
      [&](const HostConnection& host) {
        return registry::installing(*newest, host.hello.acceptor);
      },
      operation.cancel);
}

// On a cluster that has used etcd from its start, a checkout without `engine: etcd` would find
// unused hosts, and start a second registry. An empty, sealed one makes every version refuse that.
void sealUnusedMembers(Operation& operation) {
  constexpr char kPlaceholder[] = "etcd";
  if (operation.inventory().registry_engine != RegistryEngine::kEtcd) return;
  std::vector<HostConnection*> unused;
  for (HostConnection* host : keepersOf(operation)) {
    if (host->hello.membership && host->hello.membership->cluster != kPlaceholder) return;
    if (!host->hello.membership && !host->bare) unused.push_back(host);
  }
  const auto deployed =
      unused.empty() ? std::vector<ServiceName>() : deployedServices(operation.registers);
  if (!deployed || deployed->empty()) return;
  // The next command repeats what fails here.
  (void)callEach<protocol::AcceptorReply>(operation, unused, [&](const HostConnection& host) {
    registry::Membership sealed{kPlaceholder, {1, 1}, {}, std::nullopt};
    sealed.now.members = {{registry::sealedName(host.name.str()), host.hello.acceptor}};
    return registry::installing(sealed, host.hello.acceptor);
  });
}

// But for what a person stopped.
bool allServe(Operation& operation, const ServiceName& service) {
  const Result<Snapshot> snapshot = observeService(operation, service);
  const auto is_well = [&](const auto& one) {
    return snapshot->desired.held.contains(one.first) ||
           snapshot->isReady(HostName(one.second), one.first);
  };
  return snapshot && std::ranges::all_of(snapshot->desired.placement, is_well);
}

// A view of a changed service that still sends clients to the previous endpoints, or "".
std::string checkViews(Operation& operation, const std::vector<HostConnection*>& hosts,
                       const std::set<ServiceName>& changed) {
  std::string stale;
  const auto failing = failingViews(operation, hosts);
  for (const ServiceName& service : failing.empty() ? std::set<ServiceName>() : changed)
    for (const auto& [host, why] : staleViews(operation, service, operation.cancel, Millis(0)))
      stale = host.str() + ": " + why;
  for (const auto& [host, problems] : failing)
    for (const std::string& problem : problems) operation.warnOnce(host.str(), problem);
  return stale;
}

// A service counts against the command only if it depends on what changed, and still fails.
std::set<ServiceName> findUnfit(Operation& operation, const Changed& changed,
                                const std::set<ServiceName>& still_behind) {
  const auto services = servicesAsDeployed(operation);
  if (!services) return operation.failed_dependents;
  std::set<ServiceName> unfit;
  for (const ServiceName& service : changed.services)
    for (const ServiceName& dependant : allDependants(**services, service))
      if (still_behind.contains(dependant) ||
          (operation.failed_dependents.contains(dependant) && !allServe(operation, dependant)))
        unfit.insert(dependant);
  return unfit;
}

// Returns who keeps the registry now; nobody where there was no change to finish.
Result<std::vector<std::string>> finishMemberChange(registry::QuorumRegisters& registers) {
  CCTL_TRY(const auto before, registers.membership());
  CCTL_CHECK(registers.changeMembers({}));
  CCTL_TRY(const auto now, registers.membership());
  const bool changed = before->old || before->now.members != now->now.members;
  return changed ? registry::hostsOf(now->now.members) : std::vector<std::string>();
}

Propagation warnUnpushed(Operation& operation, const Error& error) {
  Propagation propagation{.unpushed = "the endpoints were not pushed: " + error.message};
  operation.events.warning("", propagation.unpushed);
  return propagation;
}

// `sync` and the end of a command take the same steps, to a different extent.
struct SyncRun {
  Operation& operation;
  Extent extent;
  CheckoutUse use;
  std::vector<HostName> hosts;
  Changed changed{};
  SyncOutcome outcome{};
  // Set by syncEndpoints().
  std::vector<HostConnection*> connections{};
  std::unique_ptr<CommandSnapshot> snapshot{};  // null after a repair
  std::map<HostName, std::vector<std::string>> due_settings{};
};

// A command pushes while it observes, and again only after a repair. `sync` first counts what the
// hosts lack. Only a lost quorum ends a command's run, because all that follows would wait for it
// too.
Result<void> syncEndpoints(SyncRun& run) {
  Operation& operation = run.operation;
  const bool is_sync = run.extent != Extent::kCommand;
  Result<HostErrors> pushed;
  run.connections = connectedOf(operation.fleet, run.hosts, *pushed);
  warnOfMembers(operation);
  if (run.extent != Extent::kDrySync) {
    sealUnusedMembers(operation);
    endOlderRegistry(operation, run.connections);
  }
  Result<ObservedCluster> cluster;
  runTogether(operation,
              {[&] { cluster = observeCluster(operation, run.connections); },
               [&] {
                 if (!is_sync) pushed = pushMissingNames(operation, run.hosts);
               },
               [&] { run.due_settings = settingsToPush(operation, run.connections, run.use); }});
  const Result<void> reconciled = cluster.and_then([&](ObservedCluster& seen) {
    return reconcileServices(operation, seen, run.extent, run.outcome, run.changed);
  });
  if (!reconciled && (is_sync || reconciled.error().code == Code::kNoQuorum))
    return fail(reconciled.error());
  if (!reconciled)
    operation.events.warning(
        "", "the health of the running instances was not committed to the registry: " +
                reconciled.error().message);
  if (cluster) run.snapshot = std::move(cluster->whole);
  if (is_sync) CCTL_CHECK(findBehind(operation, run.connections, run.outcome));
  if (is_sync ? run.extent == Extent::kSync : cluster && !run.snapshot)
    pushed = pushMissingNames(operation, run.hosts);
  if (!pushed && is_sync) return fail(pushed.error());
  run.outcome.propagation = pushed ? Propagation{*pushed} : warnUnpushed(operation, pushed.error());
  return {};
}

void syncSettings(SyncRun& run) {
  std::vector<HostName> hosts;
  for (const auto& [host, what] : run.due_settings)
    if (!run.operation.deaf.contains(host)) hosts.push_back(host);
  run.outcome.settings = reconcileSettings(run.operation, hosts, run.extent);
}

void syncDetails(SyncRun& run) {
  reconcileDetails(run.operation, run.connections, run.extent, run.outcome, run.snapshot.get(),
                   run.changed);
}

Result<void> syncSecrets(SyncRun& run) {
  std::set<HostName> reachable;
  for (const HostConnection* host : run.connections)
    if (!host->bare) reachable.insert(host->name);
  const Clearing clearing = run.extent == Extent::kDrySync ? Clearing::kDryRun : Clearing::kReal;
  CCTL_TRY(const ClearedKeepers cleared, clearReturnedKeepers(run.operation, reachable, clearing));
  run.outcome.reconciled.append_range(cleared.lines);
  return {};
}

// Null: of all services.
void syncLineages(Operation& operation, const Changed* changed) {
  for (const auto& [name, manifest] : operation.inventory().services)
    if (manifest.isReplicaSet() && manifest.backup &&
        (changed == nullptr || changed->services.contains(name)))
      shareLineage(operation, name);
}

}  // namespace

Propagation syncAfterChange(Operation& operation, const Changed& changed, CheckoutUse use,
                            const std::optional<Sent>& sent) {
  operation.reached("tell hosts");
  SyncRun run{operation, Extent::kCommand, use,
              hostsToPush(operation, {changed.services.begin(), changed.services.end()}), changed};
  operation.fleet.begin(run.hosts, Need::kShim);
  warnOfMemberChange(operation);
  if (const Result<void> synced = syncEndpoints(run); !synced)
    return warnUnpushed(operation, synced.error());
  for (const std::string& line : run.outcome.reconciled) operation.events.warning("", line);
  Propagation& propagation = run.outcome.propagation;
  if (propagation.unpushed.empty()) operation.deaf.clear();
  for (const auto& [host, error] : propagation.missed) operation.deaf.insert(host);
  Operation& seen = run.snapshot ? run.snapshot->operation() : operation;
  if (sent) sendCheckoutOrWarn(operation, seen, *sent);
  syncSettings(run);
  propagation.stale_view = checkViews(operation, run.connections, changed.services);
  updateIngress(operation, seen.registers, changed.services, propagation);
  syncDetails(run);
  syncLineages(operation, &changed);
  propagation.unfit = findUnfit(operation, changed, propagation.unfit);
  return propagation;
}

Result<SyncOutcome> syncAll(Operation& operation, registry::QuorumRegisters& registers,
                            bool dry_run) {
  SyncOutcome outcome;
  const std::vector<HostName> hosts = allHosts(operation.inventory());
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kStarted);
  operation.fleet.begin(hosts, Need::kStarted);
  CCTL_TRY(const auto membership, registers.membership());
  if (!membership) return outcome;  // nothing was ever deployed
  if (dry_run) {
    CCTL_TRY(const RegistryReport report, examineRegistry(registers));
    for (const MemberReport& member : report.members)
      outcome.settled = std::max(outcome.settled, member.uncommitted);
    if (membership->old) outcome.members = registry::hostsOf(membership->now.members);
  } else {
    // First: what the inventory names is held against the members of before, too.
    CCTL_TRY(outcome.settled, registers.settle());
    CCTL_TRY(outcome.members, finishMemberChange(registers));
  }
  return syncServices(operation, dry_run, std::move(outcome));
}

Result<SyncOutcome> syncServices(Operation& operation, bool dry_run, SyncOutcome outcome) {
  SyncRun run{operation,
              dry_run ? Extent::kDrySync : Extent::kSync,
              CheckoutUse::kRestore,
              allHosts(operation.inventory()),
              {},
              std::move(outcome)};
  operation.fleet.begin(run.hosts, Need::kStarted);
  if (!dry_run) run.outcome.unsent = !sendCheckoutOrWarn(operation, operation, wholeCheckout());
  if (!dry_run) pushPeers(operation, run.hosts);
  CCTL_TRY(const auto marks, readHostMarks(operation.registers));
  for (const auto& [host, mark] : marks)
    if (mark.draining) operation.events.warning(host.str(), mark.unfinished(host));
  operation.reached("reconcile");
  CCTL_CHECK(syncEndpoints(run));
  syncSettings(run);
  syncDetails(run);
  CCTL_CHECK(syncSecrets(run));
  if (!dry_run) syncIngress(operation, run.outcome.propagation);
  if (!dry_run) syncLineages(operation, nullptr);
  run.outcome.views = failingViews(operation, run.connections);
  warnOfLostSignOff(operation);
  // What was not asked any more looks like nothing to do.
  if (operation.isCancelled())
    return fail(Code::kCancelled, "interrupted: not everything was looked at; run it again");
  return std::move(run.outcome);
}

}  // namespace cctl::ops
