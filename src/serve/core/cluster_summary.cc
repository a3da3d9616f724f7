#include "serve/core/cluster_summary.h"

#include <algorithm>
#include <span>
#include <tuple>

#include "ops/queries/status_feed.h"
#include "ops/serving/serving.h"
#include "ops/state/operator_state.h"
#include "ops/state/task_run.h"
#include "serve/core/crowding.h"
#include "serve/core/replica_sets.h"

namespace cctl::serve {
namespace {

Condition conditionOf(protocol::InstanceState state) {
  using State = protocol::InstanceState;
  switch (state) {
    case State::kStopped:
      return Condition::kStopped;
    case State::kStarting:
      return Condition::kStarting;
    case State::kReady:
      return Condition::kReady;
    case State::kUnhealthy:
      return Condition::kUnhealthy;
    case State::kStopping:
      return Condition::kStopping;
    case State::kBackoff:
      return Condition::kBackoff;
    case State::kFailed:
      break;
  }
  return Condition::kFailed;
}

int generationOfRow(const InstanceRow& row) {
  return row.status != nullptr ? row.status->generation : 0;
}

void sortRows(std::vector<InstanceRow>& rows) {
  std::sort(rows.begin(), rows.end(), [](const InstanceRow& a, const InstanceRow& b) {
    if (a.index != b.index) return a.index < b.index;
    return a.host != b.host ? a.host < b.host : generationOfRow(a) < generationOfRow(b);
  });
}

// The row that stands for an instance. A ready generation counts on any host, so that a rollout or
// a move raises no alarm, but not on one that was given up. Null if neither that nor a generation
// on its own host exists.
const InstanceRow* representative(std::span<const InstanceRow> rows, std::string_view placed_on,
                                  const ops::Desired& desired) {
  const auto rank = [&](const InstanceRow& row) {
    return std::tuple(row.condition == Condition::kReady, row.host == placed_on,
                      row.status->current, row.status->generation);
  };
  const InstanceRow* best = nullptr;
  for (const InstanceRow& row : rows) {
    const bool counts = row.host == placed_on || (row.condition == Condition::kReady &&
                                                  !desired.left_on.contains(std::string(row.host)));
    if (counts && (best == nullptr || rank(*best) < rank(row))) best = &row;
  }
  return best;
}

void findPlacedInstances(const ClusterSnapshot& snapshot, ServiceSummary& service) {
  std::vector<InstanceRow> unreported;
  auto end = service.rows.cbegin();
  for (const auto& [index, host] : service.view->desired.placement) {
    while (end != service.rows.cend() && end->index < index) ++end;
    const auto begin = end;
    while (end != service.rows.cend() && end->index == index) ++end;
    if (const InstanceRow* row = representative({begin, end}, host, service.view->desired)) {
      // Until a rollout publishes the new generation, the old one serves for the instance.
      service.instances.emplace_back(*row).serves =
          std::any_of(begin, end, [](const InstanceRow& one) { return one.serves; });
      continue;
    }
    const auto known = snapshot.hosts.find(HostName(host));
    const bool is_up = known != snapshot.hosts.end() && known->second->state == HostState::kUp;
    unreported.push_back({index, host, nullptr, is_up ? Condition::kMissing : Condition::kUnknown});
    service.instances.push_back(unreported.back());
  }
  if (unreported.empty()) return;
  service.rows.insert(service.rows.end(), unreported.begin(), unreported.end());
  sortRows(service.rows);
}

bool hasFailedLastRun(const protocol::InstanceStatus& status, const ops::Desired& desired) {
  if (!status.job) return false;
  const protocol::JobStatus job = ops::jobWithTaskRun(status, &desired);
  return job.last_run && !job.last_run->succeeded;
}

ServiceHealth healthOf(const ServiceSummary& service, bool is_interrupted, WallTime now) {
  const bool is_down =
      service.desired > 0 &&
      (service.ready == 0 || (service.replica_set && (service.replica_set->wrong_since ||
                                                      service.view->desired.awaits_restore)));
  if (service.view != nullptr && ops::isOpen(service.view->desired))
    return is_down && !service.view->desired.version.empty() ? ServiceHealth::kDown
           : is_interrupted                                  ? ServiceHealth::kDegraded
                                                             : ServiceHealth::kDeploying;
  if (service.instances.empty()) return ServiceHealth::kUndeployed;
  if (service.desired == 0)
    return service.shouldServe() ? ServiceHealth::kDown : ServiceHealth::kStopped;
  if (is_down) return ServiceHealth::kDown;
  const bool is_shaky = std::ranges::any_of(service.instances, [&](const InstanceRow& row) {
    const ops::Desired& desired = service.view->desired;
    return row.keepsCrashing(now) || ops::isStopped(desired, row.index) ||
           (row.status != nullptr &&
            (row.status->hasLapsed() || hasFailedLastRun(*row.status, desired)));
  });
  return service.ready < service.desired || is_shaky ? ServiceHealth::kDegraded
                                                     : ServiceHealth::kHealthy;
}

}  // namespace

bool isInterrupted(const ClusterSnapshot& snapshot, const ServiceName& name) {
  const auto lasting = snapshot.differences.find(name);
  return lasting != snapshot.differences.end() &&
         std::ranges::any_of(*lasting->second, [](const LastingDifference& one) {
           return one.difference.kind == ops::Wrong::kInterrupted;
         });
}

const protocol::BackupStatus* ServiceSummary::backupOf(const InstanceRow& row) const {
  if (replica_set)
    return replica_set->backup && replica_set->primaries.front() == row.index
               ? &*replica_set->backup
               : nullptr;
  return row.status != nullptr && row.status->backup ? &*row.status->backup : nullptr;
}

bool ServiceSummary::isTakenOut(int index) const {
  return ops::operatorStateOf(view->desired, view->endpoints.endpoints, index) !=
         ops::OperatorState::kInService;
}

ops::Standing ServiceSummary::standingOf(const InstanceRow& row) const {
  const Endpoint* endpoint = ops::findEndpoint(view->endpoints.endpoints, row.index);
  const bool is_known = row.condition != Condition::kUnknown;
  return {
      .operator_state = ops::operatorStateOf(view->desired, view->endpoints.endpoints, row.index),
      .obstacle = is_known ? ops::obstacleOf(row.status) : ops::Obstacle::kHostSilent,
      .is_published = endpoint != nullptr && endpoint->state == EndpointState::kReady,
      .status = row.status};
}

bool ServiceSummary::shouldServe() const {
  return view != nullptr && !is_job && !view->desired.version.empty() &&
         !view->desired.isRetired() && std::ranges::any_of(instances, [&](const InstanceRow& row) {
           return !ops::isStopped(view->desired, row.index);
         });
}

bool InstanceRow::keepsCrashing(WallTime now) const {
  constexpr int kRepeated = 3;
  if (status == nullptr || !status->crashes || status->crashes->count < kRepeated) return false;
  if (condition == Condition::kReady)
    return now - status->since < protocol::CrashSeries::kStableAfter;
  return condition == Condition::kBackoff || condition == Condition::kStarting;
}

ClusterSummary summarize(std::shared_ptr<const ClusterSnapshot> snapshot, WallTime now) {
  std::map<ServiceName, ServiceSummary> services;
  if (snapshot->inventory)
    for (const auto& [name, manifest] : snapshot->inventory->services) services.try_emplace(name);
  for (const auto& [name, view] : snapshot->services) services[name].view = view.get();
  for (const auto& [name, host] : snapshot->hosts)
    for (const protocol::InstanceStatus& status : host->instances) {
      if (ops::isPastGeneration(status)) continue;
      const bool is_known = host->state == HostState::kUp;
      services[ServiceName(status.service)].rows.push_back(
          {status.index, name.str(), &status,
           is_known ? conditionOf(status.state) : Condition::kUnknown});
    }

  for (auto& [name, service] : services) {
    sortRows(service.rows);
    if (service.view == nullptr) continue;
    for (InstanceRow& row : service.rows)
      row.serves = row.condition == Condition::kReady &&
                   ops::serves(*row.status, row.host, service.view->endpoints.endpoints);
    findPlacedInstances(*snapshot, service);
    for (const InstanceRow& row : service.instances) {
      service.is_job |= row.status != nullptr && row.status->job;
      const ops::Standing standing = service.standingOf(row);
      if (!standing.isWanted()) continue;
      ++service.desired;
      if (standing.isReady()) ++service.ready;
      if (row.serves) ++service.serving;
    }
    service.replica_set = summarizeReplicaSet(*snapshot, service, now);
    service.health = healthOf(service, isInterrupted(*snapshot, name), now);
    if (service.health == ServiceHealth::kHealthy && snapshot->ingress->errors.contains(name.str()))
      service.health = ServiceHealth::kDegraded;
  }
  return {.snapshot = std::move(snapshot),
          .services = std::move(services),
          .now = now,
          .caches = std::make_shared<CrowdingCaches>()};
}

std::shared_ptr<const ClusterSummary> SummaryCache::current() {
  const std::lock_guard lock(mutex_);
  auto snapshot = model_.snapshot();
  if (latest_ && latest_->snapshot == snapshot) return latest_;
  ClusterSummary summary = summarize(std::move(snapshot));
  if (latest_) summary.caches = latest_->caches;
  latest_ = std::make_shared<const ClusterSummary>(std::move(summary));
  return latest_;
}

}  // namespace cctl::serve
