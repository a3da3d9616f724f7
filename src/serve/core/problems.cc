#include "serve/core/problems.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/build.h"
#include "model/config/master_service.h"
#include "ops/doctor/remedies_host.h"
#include "ops/queries/outages.h"
#include "ops/state/operator_state.h"
#include "serve/core/causes.h"
#include "serve/core/crowding.h"
#include "serve/core/expiries.h"
#include "serve/core/replica_sets.h"
#include "serve/core/service_problems.h"
#include "serve/core/witness_notes.h"

namespace cctl::serve {
namespace {

constexpr size_t kMostStepsOfHost = 10;

// Installing them again also restores their keys.
NextStep stepWithoutLeader(const ClusterSnapshot& cluster) {
  const auto installed = cluster.services.find(ServiceName(kMasterService));
  if (installed == cluster.services.end()) return stepOf(Remedy::kExamineHosts);
  const ops::Desired& masters = installed->second->desired;
  const auto is_unreachable = [&](const auto& placed) {
    const HostState state = cluster.stateOf(placed.second).value_or(HostState::kUp);
    return state != HostState::kUp && state != HostState::kConnecting &&
           state != HostState::kShimDown;
  };
  if (!masters.placement.empty() && std::ranges::all_of(masters.placement, is_unreachable))
    return ops::forLostHost({.service = installed->first, .desired = masters, .lacks_host = true},
                            HostName(masters.placement.begin()->second))
        .front();
  return ops::stoppedIndexes(masters).empty() ? stepOf(Remedy::kInstallMasters)
                                              : stepOf(Remedy::kStartMasters, kMasterService);
}

// The hosts that are up and lack a master, if fewer are installed than the inventory asks for.
std::vector<HostName> findHostsWithoutMaster(const ClusterSnapshot& cluster) {
  const auto installed = cluster.services.find(ServiceName(kMasterService));
  if (installed == cluster.services.end()) return {};
  const ops::Desired& masters = installed->second->desired;
  std::vector<HostName> hosts = cluster.inventory->serve.hosts;
  if (masters.spec_digest.empty() || !masters.rolling_to.empty() ||
      masters.placement.size() >= hosts.size())
    return {};
  for (const auto& [index, host] : masters.placement) std::erase(hosts, HostName(host));
  std::erase_if(hosts, [&](const HostName& host) {
    return cluster.stateOf(host.str()) != HostState::kUp || cluster.hosts.at(host)->drained;
  });
  return hosts;
}

void addMasterProblems(const ClusterSnapshot& cluster, ClusterProblems& problems) {
  const MasterView& master = cluster.master;
  const auto add = [&](ProblemKind kind, bool critical, std::string text, NextStep next,
                       LeaderEvent alert = LeaderEvent::kProblem) {
    const auto since =
        master.since.find(std::string(kProblemKindNames.at(static_cast<size_t>(kind))));
    problems.push_back({kind, critical, std::move(text), "", "", std::nullopt,
                        since != master.since.end() ? std::optional(since->second) : std::nullopt,
                        std::vector{std::move(next)}, alert});
  };
  const NextStep resume = stepOf(Remedy::kResumeFailover);
  if (!master.has_quorum)
    add(ProblemKind::kNoQuorum, true,
        "the registry has no quorum; services keep running, but changes are refused",
        ops::regainQuorumStep(), LeaderEvent::kQuorumAtRisk);
  else if (master.lacksLeader())
    add(ProblemKind::kNoLeader, false, "no master leads, so failures are not handled",
        stepWithoutLeader(cluster));
  if (const std::vector<HostName> hosts = findHostsWithoutMaster(cluster); !hosts.empty())
    add(ProblemKind::kMissingMaster, false,
        fmt::format("no master is installed on {}", fmt::join(hosts, ", ")),
        stepOf(Remedy::kInstallMasters));
  if (!master.brake.empty())
    add(ProblemKind::kBrake, true, "the brake is on: " + master.brake, resume, LeaderEvent::kBrake);
  if (const ops::FailoverSwitch& pause = master.failover; !pause.paused_by.empty()) {
    add(ProblemKind::kFailoverPaused, false,
        fmt::format("failover is paused by {}{}", pause.paused_by,
                    pause.hasEnd() ? " until " + formatTime(pause.paused_until) : ""),
        resume);
    problems.back().since = pause.paused_at;
    if (pause.hasEnd()) problems.back().alert.reset();  // it cannot be forgotten
  }
  if (!master.inventory_problem.empty())
    add(ProblemKind::kInventory, false,
        "the last valid inventory is still in use: " + master.inventory_problem,
        stepOf(Remedy::kValidate));
}

ClusterProblem problemOfOutage(const HostView& host) {
  ClusterProblem problem{ProblemKind::kHost, host.state == HostState::kDown, host.detail,
                         host.name.str()};
  if (host.state == HostState::kShimDown && !host.detail.empty()) return problem;
  problem.host_state = host.state == HostState::kDown ? "is down"
                       : host.state == HostState::kSuspect
                           ? "is unreachable"
                           : fmt::format("is unreachable ({})", hostStateName(host.state));
  problem.host_cause = host.detail;
  problem.text = problem.host_state + (host.detail.empty() ? "" : ": " + host.detail);
  return problem;
}

// Adds what the loss of the host means for the services that it has, or had.
void addAffected(const ClusterSummary& summary, const HostView& host, ClusterProblem& problem) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  const MasterView& master = cluster.master;
  const bool moves_by_itself =
      !master.leader.empty() && master.brake.empty() && master.failover.paused_by.empty();
  const bool may_be_lost = host.state == HostState::kDown || host.state == HostState::kSuspect;
  for (const auto& [name, service] : summary.services) {
    if (service.view == nullptr) continue;
    const ops::Desired& desired = service.view->desired;
    const bool is_here = std::ranges::any_of(desired.placement, [&](const auto& one) {
      return one.second == host.name.str() && !ops::isStopped(desired, one.first);
    });
    if (!is_here && !desired.left_on.contains(host.name.str())) continue;
    if (is_here) problem.services.push_back(name.str());
    const Manifest* manifest = cluster.manifestOf(name);
    if (is_here && service.health == ServiceHealth::kDown && host.state != HostState::kSuspect) {
      problem.critical = true;
      problem.takes_service_down |= manifest == nullptr || !manifest->isJob();
    }
    const size_t notes = problem.notes.size();
    if (is_here && host.state != HostState::kDown)
      addWitnessNotes(summary, name, moves_by_itself, problem);
    if (!may_be_lost || problem.notes.size() > notes) continue;
    const ops::HostLoss loss{
        host.name, host.state == HostState::kDown, moves_by_itself,
        is_here ? ops::findFailedFailover(*cluster.obstacles, name.str(), host.name.str())
                : nullptr};
    problem.failover_has_failed |= loss.failure != nullptr && loss.is_certain && moves_by_itself;
    if (std::string note = ops::outageNote(*cluster.inventory, name, manifest, desired, loss);
        !note.empty())
      problem.notes.push_back(std::move(note));
    if (!is_here || manifest == nullptr || !manifest->place.count ||
        (manifest->failover && moves_by_itself) || problem.next.size() > kMostStepsOfHost)
      continue;
    problem.next.append_range(ops::forLostHost(factsOf(summary, name), host.name));
  }
}

std::string diskName(const protocol::DiskUse& disk) {
  return disk.path.empty() ? "the disk" : "the disk at " + disk.path;
}

std::string fullDisksText(const HostFigures& figures) {
  std::vector<std::string> texts;
  for (const protocol::DiskUse& disk : figures.nearlyFullDisks()) {
    const std::string name = diskName(disk);
    texts.push_back(
        disk.lacksBytes()
            ? fmt::format("{} is {}% full", name, protocol::percentUsed(disk.free, disk.total))
            : fmt::format("{} has used {}% of its inodes", name,
                          protocol::percentUsed(disk.inodes_free, disk.inodes_total)));
  }
  return fmt::format("{}", fmt::join(texts, "; "));
}

// A full disk keeps the ID of its problem when it takes no more writes, and turns critical.
void addDiskProblem(const HostView& host, const NextStep& examine, ClusterProblems& problems) {
  ClusterProblem problem{.kind = ProblemKind::kDisk,
                         .text = fullDisksText(host.figures),
                         .host = host.name.str(),
                         .since = host.disk_full_since,
                         .next = {examine}};
  for (const protocol::DiskUse& disk : host.figures.disks) {
    if (disk.unwritable.empty()) continue;
    problem.critical = true;
    problem.text += fmt::format("{}{} cannot be written: {}", problem.text.empty() ? "" : "; ",
                                diskName(disk), disk.unwritable);
  }
  if (!problem.text.empty()) problems.push_back(std::move(problem));
}

void addFaultProblems(const HostView& host, const NextStep& examine, ClusterProblems& problems) {
  const protocol::HostFaults& faults = host.figures.faults;
  std::vector<std::string> texts = faults.outages;
  texts.append_range(faults.stale_views);
  texts.append_range(faults.shortages);
  if (!texts.empty())
    problems.push_back({.kind = ProblemKind::kShim,
                        .critical = !faults.outages.empty(),
                        .text = fmt::format("{}", fmt::join(texts, "; ")),
                        .host = host.name.str(),
                        .next = {examine}});
  if (!faults.is_new_machine) return;
  NextStep confirm = ops::commandStep("Confirm this machine", "bootstrap " + host.name.str());
  confirm.do_first = "make sure that no other machine runs a copy of its disk";
  problems.push_back({.kind = ProblemKind::kMachine,
                      .text = "has a new machine ID, as after a restore or a clone of its disk",
                      .host = host.name.str(),
                      .next = {confirm},
                      .alert = std::nullopt});
}

void addRestoredRegistry(const ClusterSnapshot& cluster, ClusterProblems& problems) {
  if (cluster.newer_on_hosts.empty()) return;
  NextStep recover = ops::commandStep("Recover the registry", "registry recover");
  recover.loss = "the changes since its snapshot, except for the versions that the hosts run";
  problems.push_back(
      {.kind = ProblemKind::kRegistry,
       .critical = true,
       .text = fmt::format("the registry is older than the hosts, as after the restore of a "
                           "snapshot, so changes are refused; it has lost changes of {}",
                           fmt::join(cluster.newer_on_hosts, ", ")),
       .next = {recover}});
}

void addHostProblems(const ClusterSummary& summary, const HostView& host,
                     ClusterProblems& problems) {
  if (host.state == HostState::kConnecting) return;
  const NextStep examine = stepOf(Remedy::kExamineHost, host.name.str());
  if (host.state == HostState::kUp && isOlderRelease(host.shim_version, thisBuild().version)) {
    ClusterProblem& old = problems.emplace_back(ClusterProblem{
        ProblemKind::kOldShim, false,
        fmt::format("its shim runs clusterctl {}, so it gets no new work", host.shim_version),
        host.name.str()});
    old.next = {ops::commandStep("Upgrade it", "bootstrap")};
  }
  if (host.state == HostState::kUp) {
    addDiskProblem(host, examine, problems);
    return addFaultProblems(host, examine, problems);
  }
  ClusterProblem problem = problemOfOutage(host);
  if (host.since != WallTime{}) problem.since = host.since;
  problem.next = {examine};
  problem.alert = LeaderEvent::kHostDown;
  problem.loses_member =
      std::ranges::count(summary.snapshot->master.registry_members, host.name) > 0;
  addAffected(summary, host, problem);
  problem.critical |= problem.has_unanswered;
  std::stable_partition(problem.next.begin(), problem.next.end(),
                        [](const NextStep& step) { return step.aim != Aim::kGiveUpData; });
  // A drained host may be switched off. Its master and its agent stay placed there.
  const bool is_expected =
      host.drained && std::ranges::all_of(problem.services, [](const auto& name) {
        return name == kMasterService || name == kConsulService;
      });
  if (is_expected || host.state == HostState::kSuspect) problem.alert.reset();
  problem.critical &= !is_expected && !outliveTheirHost(summary, problem.services);
  if (problem.loses_member) problem.notes.emplace_back("it is a member of the registry");
  if (!is_expected || problem.loses_member) problems.push_back(std::move(problem));
}

// A member whose host is not up is part of that host's problem. One that its disk keeps from
// serving is part of that disk's problem, which is then critical.
void addMemberProblems(const ClusterSnapshot& cluster, ClusterProblems& problems) {
  for (const auto& [member, fault] : cluster.master.unusable_members) {
    const std::optional<HostState> state = cluster.stateOf(member);
    if (state.value_or(HostState::kUp) != HostState::kUp) continue;
    const std::string text = "cannot serve as a member of the registry: " + fault.why;
    const auto disk = std::ranges::find_if(problems, [name = member](const ClusterProblem& one) {
      return one.kind == ProblemKind::kDisk && one.host == name;
    });
    if (disk != problems.end() && fault.next == ops::forMemberDisk(HostName(member))) {
      disk->text += "; the host " + text;
      disk->critical = disk->loses_member = true;
      disk->next = fault.next;
      continue;
    }
    problems.push_back(
        {ProblemKind::kRegistry, false, text, member, "", std::nullopt, fault.since,
         fault.next.empty() ? std::vector{stepOf(Remedy::kSeeRegistry)} : fault.next});
    problems.back().loses_member = true;
  }
}

bool explains(const ClusterProblem& problem, const AlertView& alert) {
  if (alert.event == "quorum-at-risk")
    return problem.loses_member || problem.kind == ProblemKind::kNoQuorum;
  if (alert.event == "problem")
    return alert.key == problem.id() ||
           (problem.isAboutServing() && problem.service == alert.service) ||
           (problem.kind == ProblemKind::kHost &&
            (problem.host == alert.host ||
             (!alert.service.empty() && problem.concerns(alert.service))));
  if (problem.host != alert.host) return false;
  if (!alert.service.empty())
    return problem.service == alert.service || problem.kind == ProblemKind::kHost;
  return problem.kindName() == alert.event || problem.kind == ProblemKind::kHost;
}

void addUndelivered(const std::vector<AlertView>& alerts, ClusterProblems& problems) {
  ClusterProblem problem{ProblemKind::kUndelivered, false, ""};
  for (const AlertView& alert : alerts) {
    if (alert.event != kUndeliveredEvent) continue;
    problem.text += (problem.text.empty() ? "" : "; ") + alert.text;
    problem.since = std::min(problem.since.value_or(alert.at), alert.at);
  }
  problem.next = {stepOf(Remedy::kTestAlerts)};
  if (problem.since) problems.push_back(std::move(problem));
}

void addOpenAlerts(const ClusterSnapshot& cluster, ClusterProblems& problems) {
  if (!cluster.alerts) return;
  addUndelivered(*cluster.alerts, problems);
  ClusterProblems unexplained;
  for (const AlertView& alert : *cluster.alerts)
    if (!alert.has_ended &&
        std::ranges::none_of(problems, [&](const auto& one) { return explains(one, alert); }))
      unexplained.push_back(
          {.kind = ProblemKind::kAlert,
           .text = alert.text,
           .host = alert.host,
           .service = alert.service,
           .since = alert.at,
           .next = {alert.host.empty() ? stepOf(Remedy::kListAlerts)
                                       : stepOf(Remedy::kSeeHostLoad, alert.host)},
           .alert = leaderEventFromName(alert.event),
           .event = alert.event});
  for (ClusterProblem& one : unexplained)
    if (std::ranges::count(problems, one.id(), &ClusterProblem::id) == 0)
      problems.push_back(std::move(one));
}

Json stepJson(const NextStep& step) {
  return {{"label", step.label},
          {"command", step.command},
          {"path", step.path.empty() ? Json() : Json(step.path)},
          {"parameters", step.parameters},
          {"do_first", step.do_first},
          {"needs", step.needs}};
}

}  // namespace

std::string ClusterProblem::kindName() const {
  return fmt::format("{}{}{}", kProblemKindNames.at(static_cast<size_t>(kind)),
                     event.empty() ? "" : "/", event);
}

std::string ClusterProblem::id() const {
  return fmt::format("{}/{}/{}/{}", kindName(), host, service,
                     index ? std::to_string(*index) : item);
}

std::string ClusterProblem::subject() const {
  if (service.empty()) return host;
  const std::string name = Target{ServiceName(service), index}.text();
  return host.empty() ? name : fmt::format("{} on {}", name, host);
}

bool ClusterProblem::isAboutServing() const {
  return kind == ProblemKind::kServiceDown || kind == ProblemKind::kPrimary ||
         kind == ProblemKind::kInstance || kind == ProblemKind::kCrashing ||
         kind == ProblemKind::kErrors ||
         (kind == ProblemKind::kRoute && critical && !host.empty() && !service.empty());
}

bool ClusterProblem::concerns(std::string_view name) const {
  return service == name || std::ranges::count(services, name) > 0;
}

ClusterProblems currentProblems(const ClusterSummary& summary) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  ClusterProblems problems;
  addMasterProblems(cluster, problems);
  addRestoredRegistry(cluster, problems);
  for (const auto& [name, host] : cluster.hosts) addHostProblems(summary, *host, problems);
  addMemberProblems(cluster, problems);
  problems.append_range(overcommitProblems(summary));
  for (const auto& [name, service] : summary.services)
    std::ranges::move(problemsOfService(summary, name), std::back_inserter(problems));
  for (const ops::IngressProblem& one : ops::problemsOf(*cluster.ingress))
    problems.push_back({one.kind == "route" ? ProblemKind::kRoute : ProblemKind::kCertificate,
                        one.critical, one.text, one.host, one.service, std::nullopt, one.since,
                        one.next});
  std::vector<Expiry> expiries = cluster.expiries;
  expiries.append_range(cluster.token_expiries);
  problems.append_range(expiryProblems(expiries, summary.now));
  addOpenAlerts(cluster, problems);
  std::stable_partition(problems.begin(), problems.end(),
                        [](const ClusterProblem& problem) { return problem.critical; });
  return groupByCause(summary, std::move(problems));
}

ops::ServiceFacts factsOf(const ClusterSummary& summary, const ServiceName& name) {
  // A host can report a new service before the master has read its registers.
  static const ops::Desired kUnknown;
  const ClusterSnapshot& cluster = *summary.snapshot;
  const ServiceView* view = summary.services.at(name).view;
  ops::ServiceFacts facts{.service = name,
                          .desired = view != nullptr ? view->desired : kUnknown,
                          .inventory = cluster.inventory.get(),
                          .manifest = cluster.manifestOf(name),
                          .lacks_quorum = !cluster.master.has_quorum};
  for (const ServiceName& process : cluster.inventory->processesOf(facts.application()))
    if (process != name && cluster.services.contains(process))
      facts.siblings.push_back(&cluster.services.at(process)->desired);
  for (const auto& [host, seen] : cluster.hosts) {
    if (seen->drained) facts.drained.insert(host);
    facts.lacks_host |= seen->state != HostState::kUp && seen->state != HostState::kConnecting;
  }
  std::set<Version> serving;
  for (const InstanceRow& row : summary.services.at(name).rows)
    if (row.serves) serving.emplace(row.status->version);
  facts.needs_open_version = ops::needsOpenVersion(facts.desired, serving);
  return facts;
}

Json problemJson(const ClusterProblem& problem) {
  Json next = Json::array();
  for (const NextStep& step : problem.next) next.push_back(stepJson(step));
  return {{"id", problem.id()},
          {"kind", problem.kindName()},
          {"severity", problem.critical ? "critical" : "warning"},
          {"service", problem.service},
          {"index", problem.index ? Json(*problem.index) : Json()},
          {"host", problem.host},
          {"since", problem.since ? Json(formatTime(*problem.since)) : Json()},
          {"text", problem.text},
          {"count", problem.count},
          {"services", problem.services},
          {"notes", problem.notes},
          {"alert", problem.alert ? Json(leaderEventName(*problem.alert)) : Json()},
          {"caused_by", problem.caused_by.empty() ? Json() : Json(problem.caused_by)},
          {"next", next}};
}

}  // namespace cctl::serve
