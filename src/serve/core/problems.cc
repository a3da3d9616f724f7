#include "serve/core/problems.h"

#include <algorithm>

#include "base/text.h"

namespace cctl::serve {
namespace {

constexpr uint64_t kFullDiskPercent = 95;

using ClusterProblems = std::vector<ClusterProblem>;

void addMasterProblems(const MasterView& master, ClusterProblems& problems) {
  if (!master.has_quorum)
    problems.push_back(
        {"no-quorum", true,
         "the registry has no quorum; services keep running, but changes are refused"});
  else if (master.loaded && master.leader.empty())
    problems.push_back({"no-leader", false, "no master leads, so failures are not handled"});
  if (!master.brake.empty())
    problems.push_back({"brake", true, "failover is on hold: " + master.brake});
  if (!master.failover_paused_by.empty())
    problems.push_back(
        {"failover-paused", false, "failover was paused by " + master.failover_paused_by});
  if (!master.inventory_problem.empty())
    problems.push_back({"inventory", false,
                        "the last valid inventory is still in use: " + master.inventory_problem});
}

void addHostProblems(const HostView& host, ClusterProblems& problems) {
  if (host.state == HostState::kConnecting) return;
  const HostFigures& figures = host.figures;
  if (host.state != HostState::kUp) {
    const std::string_view state = hostStateName(host.state);
    problems.push_back({"host", host.state == HostState::kDown,
                        fmt::format("{}{}{}", state, host.detail.empty() ? "" : ": ", host.detail),
                        host.name.str(), "", std::nullopt, host.since});
  } else if (figures.disk_total > 0 &&
             figures.disk_used * 100 >= figures.disk_total * kFullDiskPercent) {
    problems.push_back(
        {"disk", false,
         fmt::format("the disk is {}% full", figures.disk_used * 100 / figures.disk_total),
         host.name.str()});
  }
}

// Empty if nothing is wrong with it. `is_changing`: a command may stop or start it at any time.
std::string instanceTrouble(const InstanceRow& row, bool is_changing) {
  if (row.condition == Condition::kUnknown) return "";
  if (row.status == nullptr) return is_changing ? "" : "missing on its host";
  const protocol::InstanceStatus& status = *row.status;
  if (row.condition == Condition::kReady) {
    const bool run_failed = status.job && status.job->last_run && !status.job->last_run->succeeded;
    return run_failed ? "the last run failed: " + status.job->last_run->result : "";
  }
  if (row.condition == Condition::kStarting)
    return status.restarts > 0
               ? "starting again after " + counted(static_cast<size_t>(status.restarts), "failure")
               : "";
  if (row.condition == Condition::kStopping ||
      (row.condition == Condition::kStopped && is_changing))
    return "";
  return fmt::format("{}{}{}", conditionName(row.condition), status.note.empty() ? "" : ": ",
                     status.note);
}

// A master that has just started knows nothing about hosts that it has not reached yet.
bool awaitsHosts(const ClusterSnapshot& snapshot, const ServiceSummary& service) {
  return std::any_of(service.instances.begin(), service.instances.end(), [&](const auto& row) {
    const auto host = snapshot.hosts.find(HostName(std::string(row.host)));
    return host != snapshot.hosts.end() && host->second->state == HostState::kConnecting;
  });
}

void addInstanceProblems(const ServiceName& name, const ServiceSummary& service,
                         ClusterProblems& problems) {
  for (const InstanceRow& row : service.instances) {
    if (service.isStoppedByOperator(row.index)) continue;
    std::string text = instanceTrouble(
        row, service.isRollingOut() || service.view->desired.moving.contains(row.index));
    if (text.empty()) continue;
    problems.push_back({"instance", row.condition == Condition::kFailed, std::move(text),
                        std::string(row.host), name.str(), row.index,
                        row.status != nullptr ? std::optional(row.status->since) : std::nullopt});
  }
}

// One for each instance and host. A missing instance is already a problem of its own.
void addDifferences(const ServiceName& name, const std::vector<ops::StateDifference>& differences,
                    ClusterProblems& problems) {
  std::set<Placed> seen;
  for (const ops::StateDifference& one : differences)
    if (one.kind != ops::Wrong::kMissing && seen.insert({one.id, one.host}).second)
      problems.push_back({"difference", false, one.problem, one.host.str(), name.str(),
                          one.id.index < 0 ? std::nullopt : std::optional(one.id.index)});
}

}  // namespace

std::string ClusterProblem::id() const {
  return fmt::format("{}/{}/{}/{}", kind, host, service, index ? std::to_string(*index) : "");
}

std::vector<ClusterProblem> currentProblems(const ClusterSummary& summary) {
  const ClusterSnapshot& snapshot = *summary.snapshot;
  ClusterProblems problems;
  addMasterProblems(snapshot.master, problems);
  for (const auto& [name, host] : snapshot.hosts) addHostProblems(*host, problems);
  for (const auto& [name, service] : summary.services)
    if (service.health == ServiceHealth::kDown && !awaitsHosts(snapshot, service))
      problems.push_back(
          {"service-down", true,
           fmt::format("0 of {} ready", counted(static_cast<size_t>(service.desired), "instance")),
           "", name.str()});
  for (const auto& [name, service] : summary.services) addInstanceProblems(name, service, problems);
  for (const auto& [name, lasting] : snapshot.differences) addDifferences(name, *lasting, problems);
  std::stable_partition(problems.begin(), problems.end(),
                        [](const ClusterProblem& problem) { return problem.critical; });
  return problems;
}

}  // namespace cctl::serve
