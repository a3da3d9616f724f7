#include "serve/core/problems.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/config/master_service.h"
#include "ops/plan/failover_plan.h"
#include "ops/queries/outages.h"
#include "serve/core/service_problems.h"

namespace cctl::serve {
namespace {

constexpr size_t kMostStepsOfHost = 10;

// Installing them again also restores their keys.
NextStep stepWithoutLeader(const ClusterSnapshot& cluster) {
  const auto installed = cluster.services.find(ServiceName(kMasterService));
  if (installed == cluster.services.end()) return commandStep("Examine the hosts", "doctor");
  return installed->second->desired.held.empty()
             ? commandStep("Install the masters again", "serve --install")
             : commandStep("Start the masters", fmt::format("start {}", kMasterService));
}

void addMasterProblems(const ClusterSnapshot& cluster, ClusterProblems& problems) {
  const MasterView& master = cluster.master;
  const auto add = [&](const char* kind, bool critical, std::string text, NextStep next,
                       LeaderEvent alert = LeaderEvent::kProblem) {
    const auto since = master.since.find(kind);
    problems.push_back({kind, critical, std::move(text), "", "", std::nullopt,
                        since != master.since.end() ? std::optional(since->second) : std::nullopt,
                        std::vector{std::move(next)}, alert});
  };
  const NextStep resume{"Resume", "clusterctl failover resume", "failover/resume"};
  if (!master.has_quorum)
    add("no-quorum", true,
        "the registry has no quorum; services keep running, but changes are refused",
        commandStep("See the members", "registry status"), LeaderEvent::kQuorumAtRisk);
  else if (master.lacksLeader())
    add("no-leader", false, "no master leads, so failures are not handled",
        stepWithoutLeader(cluster));
  if (!master.brake.empty())
    add("brake", true, "the brake is on: " + master.brake, resume, LeaderEvent::kBrake);
  if (const ops::FailoverSwitch& pause = master.failover; !pause.paused_by.empty()) {
    add("failover-paused", false,
        fmt::format("failover is paused by {}{}", pause.paused_by,
                    pause.hasEnd() ? " until " + formatTime(pause.paused_until) : ""),
        resume);
    problems.back().since = pause.paused_at;
    if (pause.hasEnd()) problems.back().alert.reset();  // it cannot be forgotten
  }
  if (!master.inventory_problem.empty())
    add("inventory", false, "the last valid inventory is still in use: " + master.inventory_problem,
        commandStep("Check it", "validate"));
}

std::string outageText(const HostView& host) {
  if (host.state == HostState::kShimDown && !host.detail.empty()) return host.detail;
  const std::string what = host.state == HostState::kDown ? "is down"
                           : host.state == HostState::kSuspect
                               ? "is unreachable"
                               : fmt::format("is unreachable ({})", hostStateName(host.state));
  return host.detail.empty() ? what : what + ": " + host.detail;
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
      return one.second == host.name.str() && !desired.held.contains(one.first);
    });
    if (!is_here && !desired.left_on.contains(host.name.str())) continue;
    if (is_here) problem.services.push_back(name.str());
    const Manifest* manifest = cluster.manifestOf(name);
    if (is_here && service.health == ServiceHealth::kDown && host.state != HostState::kSuspect) {
      problem.critical = true;
      problem.takes_service_down |= manifest == nullptr || !manifest->isJob();
    }
    if (!may_be_lost) continue;
    const ops::HostLoss loss{host.name, host.state == HostState::kDown, moves_by_itself};
    if (std::string note = ops::outageNote(*cluster.inventory, name, manifest, desired, loss);
        !note.empty())
      problem.notes.push_back(std::move(note));
    if (!is_here || manifest == nullptr || !manifest->place.count ||
        (manifest->failover && moves_by_itself) || problem.next.size() > kMostStepsOfHost)
      continue;
    if (manifest->backup) {
      for (const Placed& one : ops::findLostInstances(name, desired, {host.name}))
        problem.next.push_back(
            commandStep(fmt::format("Restore {} on another host", one.instance),
                        fmt::format("data restore {} --skip-unreachable", one.instance)));
      continue;
    }
    std::map<std::string, std::string> options = {{"from", host.name.str()},
                                                  {"skip_unreachable", "true"}};
    if (manifest->stateful) options["without_data"] = "true";
    problem.next.push_back(
        serviceStep(fmt::format("Move {}{}", name, manifest->stateful ? " without its data" : ""),
                    "migrate", {name, {}}, std::move(options)));
  }
}

std::string fullDisksText(const HostFigures& figures) {
  std::vector<std::string> texts;
  for (const protocol::DiskUse& disk : figures.nearlyFullDisks()) {
    const std::string name = disk.path.empty() ? "the disk" : "the disk at " + disk.path;
    texts.push_back(
        disk.lacksBytes()
            ? fmt::format("{} is {}% full", name, protocol::percentUsed(disk.free, disk.total))
            : fmt::format("{} has used {}% of its inodes", name,
                          protocol::percentUsed(disk.inodes_free, disk.inodes_total)));
  }
  return fmt::format("{}", fmt::join(texts, "; "));
}

void addHostProblems(const ClusterSummary& summary, const HostView& host,
                     ClusterProblems& problems) {
  if (host.state == HostState::kConnecting) return;
  const NextStep examine = commandStep("Examine the host", "doctor --limit " + host.name.str());
  if (host.state == HostState::kUp) {
    if (host.figures.isDiskFull())
      problems.push_back({"disk", false, fullDisksText(host.figures), host.name.str(), "",
                          std::nullopt, host.disk_full_since, std::vector{examine}});
    return;
  }
  ClusterProblem problem{"host", host.state == HostState::kDown, outageText(host), host.name.str()};
  if (host.since != WallTime{}) problem.since = host.since;
  problem.next = {examine};
  problem.alert = LeaderEvent::kHostDown;
  problem.loses_member =
      std::ranges::count(summary.snapshot->master.registry_members, host.name) > 0;
  addAffected(summary, host, problem);
  // A drained host may be switched off. Its master stays placed there.
  const bool is_expected =
      host.drained && std::ranges::all_of(problem.services,
                                          [](const auto& name) { return name == kMasterService; });
  if (is_expected || host.state == HostState::kSuspect) problem.alert.reset();
  problem.critical &= !is_expected;
  if (problem.loses_member) problem.notes.emplace_back("it is a member of the registry");
  if (!is_expected || problem.loses_member) problems.push_back(std::move(problem));
}

// A member whose host is not up is part of that host's problem.
void addMemberProblems(const ClusterSnapshot& cluster, ClusterProblems& problems) {
  for (const auto& [member, fault] : cluster.master.unusable_members) {
    const std::optional<HostState> state = cluster.stateOf(member);
    if (state.value_or(HostState::kUp) != HostState::kUp) continue;
    std::erase_if(problems, [name = member](const ClusterProblem& one) {
      return one.kind == "disk" && one.host == name;
    });
    problems.push_back({"registry", false, "cannot serve as a member of the registry: " + fault.why,
                        member, "", std::nullopt, fault.since,
                        std::vector{commandStep("See the members", "registry status")}});
    problems.back().loses_member = true;
  }
}

bool explains(const ClusterProblem& problem, const AlertView& alert) {
  if (alert.event == "quorum-at-risk") return problem.loses_member || problem.kind == "no-quorum";
  if (alert.event == "problem")
    return alert.key == problem.id() ||
           (problem.isAboutServing() && problem.service == alert.service) ||
           (problem.kind == "host" &&
            (problem.host == alert.host ||
             (!alert.service.empty() && problem.concerns(alert.service))));
  if (problem.host != alert.host) return false;
  if (!alert.service.empty()) return problem.service == alert.service || problem.kind == "host";
  return problem.kind == alert.event || problem.kind == "host";
}

void addUndelivered(const std::vector<AlertView>& alerts, ClusterProblems& problems) {
  ClusterProblem problem{kUndelivered, false, ""};
  for (const AlertView& alert : alerts) {
    if (alert.event != kUndelivered) continue;
    problem.text += (problem.text.empty() ? "" : "; ") + alert.text;
    problem.since = std::min(problem.since.value_or(alert.at), alert.at);
  }
  problem.next = {commandStep("Test the targets", "alerts test")};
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
          {"alert/" + alert.event, false, alert.text, alert.host, alert.service, std::nullopt,
           alert.at,
           std::vector{alert.host.empty()
                           ? commandStep("List the alerts", "alerts")
                           : commandStep("See the host", "top --limit " + alert.host)},
           leaderEventFromName(alert.event)});
  for (ClusterProblem& one : unexplained)
    if (std::ranges::count(problems, one.id(), &ClusterProblem::id) == 0)
      problems.push_back(std::move(one));
}

Json stepJson(const NextStep& step) {
  return {{"label", step.label},
          {"command", step.command},
          {"path", step.path.empty() ? Json() : Json(step.path)},
          {"parameters", step.parameters}};
}

}  // namespace

std::string ClusterProblem::id() const {
  return fmt::format("{}/{}/{}/{}", kind, host, service, index ? std::to_string(*index) : "");
}

std::string ClusterProblem::subject() const {
  if (service.empty()) return host;
  const std::string name = Target{ServiceName(service), index}.text();
  return host.empty() ? name : fmt::format("{} on {}", name, host);
}

bool ClusterProblem::isAboutServing() const {
  return kind == "service-down" || kind == "instance" || kind == "crashing" || kind == "errors" ||
         (kind == "route" && critical && !host.empty() && !service.empty());
}

bool ClusterProblem::concerns(std::string_view name) const {
  return service == name || std::ranges::count(services, name) > 0;
}

ClusterProblems currentProblems(const ClusterSummary& summary) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  ClusterProblems problems;
  addMasterProblems(cluster, problems);
  for (const auto& [name, host] : cluster.hosts) addHostProblems(summary, *host, problems);
  addMemberProblems(cluster, problems);
  for (const auto& [name, service] : summary.services)
    std::ranges::move(problemsOfService(summary, name), std::back_inserter(problems));
  for (const ops::IngressProblem& one : cluster.ingress->problems)
    problems.push_back({one.kind, one.critical, one.text, one.host, one.service, std::nullopt,
                        one.since, std::vector{commandStep("Update the ingress", one.next)}});
  addOpenAlerts(cluster, problems);
  std::stable_partition(problems.begin(), problems.end(),
                        [](const ClusterProblem& problem) { return problem.critical; });
  return problems;
}

Json problemJson(const ClusterProblem& problem) {
  Json next = Json::array();
  for (const NextStep& step : problem.next) next.push_back(stepJson(step));
  return {{"id", problem.id()},
          {"kind", problem.kind},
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
          {"next", next}};
}

}  // namespace cctl::serve
