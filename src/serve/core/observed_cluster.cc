#include "serve/core/observed_cluster.h"

#include "model/config/master_service.h"
#include "ops/effects/restored_registry.h"
#include "ops/queries/status_snapshots.h"
#include "serve/core/expiries.h"

namespace cctl::serve {
namespace {

HostView hostViewOf(const Observation& seen, const HostName& name) {
  HostView host;
  host.name = name;
  const auto mark = seen.wanted.marks.find(name);
  host.drained = mark != seen.wanted.marks.end() && mark->second.drained;
  const auto report = seen.reports.find(name);
  if (report == seen.reports.end()) return host;
  if (report->second) {
    const protocol::HostStatus& status = report->second->status;
    host.state = HostState::kUp;
    host.instances = report->second->instances;
    host.shim_version = report->second->shim_version;
    host.cpus = status.cpus;
    host.figures.memory_total = status.memory_total;
    host.figures.disks = status.disks;
    host.figures.faults = status.faults;
    host.figures.disk_total = status.disk_total;
    host.figures.disk_used = status.disk_total - std::min(status.disk_total, status.disk_free);
    return host;
  }
  const Error& error = report->second.error();
  const auto down = seen.wanted.supervision.down.find(name);
  if (error.code != Code::kUnreachable) {
    host.state = HostState::kShimDown;
  } else if (down != seen.wanted.supervision.down.end()) {
    host.state = HostState::kDown;
    host.since = down->second.since;
    host.detail = down->second.reason;
    return host;
  } else {
    host.state = HostState::kSuspect;
  }
  host.detail = ops::withoutHost(name, error.message);
  return host;
}

// While they are installed or removed, they may have no leader.
bool hasInstalledMasters(const Observation& seen) {
  const ServiceName service(kMasterService);
  const auto desired = seen.wanted.desired.find(service);
  const auto lock = seen.wanted.locks.find(service);
  return isMasterService(seen.inventory, service) && desired != seen.wanted.desired.end() &&
         !desired->second.spec_digest.empty() &&
         (lock == seen.wanted.locks.end() || lock->second != ops::LockStatus::kLive);
}

MasterView masterViewOf(const Observation& seen) {
  const ops::Supervision& supervision = seen.wanted.supervision;
  MasterView master;
  master.has_quorum = !seen.wanted.error || seen.wanted.error->code != Code::kNoQuorum;
  // A cluster needs no master.
  master.loaded =
      !seen.wanted.error && (!supervision.leader.name.empty() || hasInstalledMasters(seen));
  if (supervision.has_leader) master.leader = supervision.leader.name;
  if (seen.inventory.registry_engine == RegistryEngine::kBuiltin)
    master.registry_members = seen.inventory.registry_hosts;
  master.failover = supervision.failover;
  master.brake = supervision.brake(seen.inventory.hosts.size());
  master.unusable_members = seen.unusable_members;
  return master;
}

std::vector<LastingDifference> differencesOf(const Observation& seen, const ServiceName& name) {
  const ops::Snapshot snapshot = ops::snapshotFrom(seen.wanted, seen.reports, name);
  std::vector<LastingDifference> lasting;
  for (ops::Drift& one : ops::findDifferences(snapshot, nullptr))
    if (isProblem(one)) lasting.push_back({std::move(one), std::nullopt});
  return lasting;
}

// Silence never withdraws the last endpoint of a service.
std::set<ServiceName> findDownUnobserved(const Observation& seen) {
  const auto serves = [&](const Endpoint& one) {
    const auto report = seen.reports.find(one.host);
    return one.state == EndpointState::kReady &&
           (report != seen.reports.end() ? report->second.has_value()
                                         : !seen.wanted.supervision.down.contains(one.host));
  };
  std::set<ServiceName> down;
  for (const auto& [name, published] : seen.wanted.endpoints)
    if (seen.only != nullptr && !seen.only->includes(name) &&
        std::ranges::none_of(published.endpoints, serves))
      down.insert(name);
  return down;
}

}  // namespace

ClusterChecks runClusterChecks(ops::Operation& operation,
                               const std::map<HostName, Result<ops::HostReport>>& reports) {
  ClusterChecks checks;
  if (const auto tokens = ops::readLimitedTokens(operation.registers))
    checks.token_expiries = expiriesOfTokens(*tokens);
  std::vector<HostName> hosts;
  for (const auto& [host, report] : reports)
    if (report) hosts.push_back(host);
  if (const auto ahead = ops::findHostsAhead(operation, hosts))
    for (const auto& [service, revisions] : *ahead) checks.newer_on_hosts.insert(service);
  return checks;
}

ClusterProblems problemsOf(const Observation& seen) {
  auto cluster = std::make_shared<ClusterSnapshot>();
  cluster->inventory = {std::shared_ptr<void>(), &seen.inventory};
  cluster->master = masterViewOf(seen);
  cluster->expiries = readExpiries(seen.inventory);
  cluster->token_expiries = seen.checks.token_expiries;
  cluster->newer_on_hosts = seen.checks.newer_on_hosts;
  cluster->alerts = std::make_shared<const std::vector<AlertView>>(seen.alerts);
  cluster->ingress = std::make_shared<ops::IngressReport>(seen.wanted.ingress);
  cluster->obstacles = std::make_shared<ops::Obstacles>(seen.wanted.supervision.obstacles);
  for (const HostName& name : seen.inventory.host_order)
    cluster->hosts[name] = std::make_shared<const HostView>(hostViewOf(seen, name));
  for (const auto& [name, desired] : seen.wanted.desired) {
    if (seen.wanted.error || (seen.only != nullptr && !seen.only->includes(name))) continue;
    ServiceView service{desired, {}};
    if (seen.wanted.endpoints.contains(name)) service.endpoints = seen.wanted.endpoints.at(name);
    cluster->differences[name] =
        std::make_shared<const std::vector<LastingDifference>>(differencesOf(seen, name));
    cluster->services[name] = std::make_shared<const ServiceView>(std::move(service));
  }
  ClusterSummary summary = summarize(std::move(cluster));
  summary.down_unobserved = findDownUnobserved(seen);
  for (const auto& [name, desired] : seen.wanted.desired)
    if (!summary.snapshot->services.contains(name))
      summary.placed_unobserved[name] = ops::placementOf(name, desired);
  ClusterProblems problems = currentProblems(summary);
  for (const auto& [one, since] : differencesOf(seen, {}))
    if (!one.problem.empty())
      problems.push_back({.kind = ProblemKind::kDifference,
                          .text = one.problem,
                          .host = one.host.str(),
                          .next = one.remedies});
  std::erase_if(problems, [&](const ClusterProblem& one) {
    const bool is_other_service = seen.only != nullptr && !one.service.empty() &&
                                  !seen.only->includes(ServiceName(one.service));
    const HostName host(one.host);
    return is_other_service || (seen.inventory.findHost(host) && !seen.reports.contains(host));
  });
  return problems;
}

Capacity capacityOf(const Observation& seen) {
  ClusterSnapshot cluster;
  cluster.inventory = {std::shared_ptr<void>(), &seen.inventory};
  for (const HostName& name : seen.inventory.host_order)
    cluster.hosts[name] = std::make_shared<const HostView>(hostViewOf(seen, name));
  for (const auto& [name, desired] : seen.wanted.desired)
    cluster.services[name] = std::make_shared<const ServiceView>(ServiceView{desired, {}});
  if (const std::shared_ptr<const ServiceMap>& deployed = seen.wanted.deployed)
    for (const auto& [name, manifest] : *deployed) cluster.manifests[name] = {deployed, &manifest};
  return capacityOf(cluster);
}

}  // namespace cctl::serve
