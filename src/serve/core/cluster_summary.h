// A snapshot arranged by service, with the condition of each instance and the health of each
// service.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "ops/serving/standing.h"
#include "serve/core/cluster_model.h"

namespace cctl::serve {

// An instance's state as far as the master can know it.
enum class Condition {
  kReady,
  kStopped,
  kStarting,
  kStopping,
  kUnknown,  // its host is not up
  kMissing,  // it is placed on a host that does not have it
  kUnhealthy,
  kBackoff,
  kFailed,
};
inline constexpr std::array<std::string_view, 9> kConditionNames = {
    "ready",   "stopped",   "starting", "stopping", "unknown",
    "missing", "unhealthy", "backoff",  "failed"};
inline std::string_view conditionName(Condition condition) {
  return kConditionNames.at(static_cast<size_t>(condition));
}

// The worst first.
enum class ServiceHealth { kDown, kDegraded, kDeploying, kHealthy, kStopped, kUndeployed };
inline constexpr std::array<std::string_view, 6> kServiceHealthNames = {
    "down", "degraded", "deploying", "healthy", "stopped", "undeployed"};
inline std::string_view serviceHealthName(ServiceHealth health) {
  return kServiceHealthNames.at(static_cast<size_t>(health));
}

// One generation on one host. The pointers and the view lead into the snapshot.
struct InstanceRow {
  int index = 0;
  std::string_view host;
  const protocol::InstanceStatus* status = nullptr;  // null: it is placed, but not reported
  Condition condition = Condition::kMissing;
  bool serves = false;  // see ops/serving/serving.h

  // Its shim restarts it again and again, and it has not been stable since.
  bool keepsCrashing(WallTime now) const;
};

// Of a service with `primary`.
struct ReplicaSetSummary {
  std::vector<int> primaries{};  // by index
  // Set once there has been none, or more than one, for longer than an election takes.
  std::optional<WallTime> wrong_since{};
  std::optional<protocol::BackupStatus> backup{};
};

struct ServiceSummary {
  const ServiceView* view = nullptr;  // null: not deployed
  std::vector<InstanceRow> rows;      // by index, host and generation; includes orphans
  // One row per placed instance, by index: a ready generation if there is one.
  std::vector<InstanceRow> instances;
  int desired = 0;  // placed, and not stopped or drained by an operator
  int ready = 0;    // of the desired ones
  int serving = 0;  // the same
  bool is_job = false;
  ServiceHealth health = ServiceHealth::kUndeployed;
  std::optional<ReplicaSetSummary> replica_set;

  bool hasPrimary() const { return replica_set && replica_set->primaries.size() == 1; }
  // May be null. That of a replica set stands at its primary.
  const protocol::BackupStatus* backupOf(const InstanceRow& row) const;
  ops::Standing standingOf(const InstanceRow& row) const;  // of one of `instances`
  bool isTakenOut(int index) const;                        // an operator has stopped or drained it
  // False for a job, before the end of the first deploy, and if all instances are stopped.
  bool shouldServe() const;
};

struct CrowdingCaches;

struct ClusterSummary {
  std::shared_ptr<const ClusterSnapshot> snapshot;
  // Every service that the inventory, the registry or a host has.
  std::map<ServiceName, ServiceSummary> services;
  WallTime now{};
  // Of the services that a command has not observed, those that the registry shows to be down.
  std::set<ServiceName> down_unobserved{};
  Placements placed_unobserved{};            // and where the instances of all of them are
  std::shared_ptr<CrowdingCaches> caches{};  // a SummaryCache passes them from summary to summary
};

ClusterSummary summarize(std::shared_ptr<const ClusterSnapshot> snapshot,
                         WallTime now = SystemClock().wall());

// Whether the service has an open rollout on which no command works.
bool isInterrupted(const ClusterSnapshot& snapshot, const ServiceName& name);

// Summarizes each revision of a model at most once. Thread-safe.
class SummaryCache {
 public:
  explicit SummaryCache(const ClusterModel& model) : model_(model) {}
  std::shared_ptr<const ClusterSummary> current();

 private:
  const ClusterModel& model_;
  std::mutex mutex_;
  std::shared_ptr<const ClusterSummary> latest_;
};

}  // namespace cctl::serve
