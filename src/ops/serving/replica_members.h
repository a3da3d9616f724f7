// The members of a replica set, and which of them may stop. Pure.
#pragma once

#include "model/plan/plan.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

struct ReplicaSetMember {
  Placed where;
  std::optional<protocol::InstanceStatus> status{};
  std::string trouble{};    // why it is not ready; empty: it is
  bool is_stopped = false;  // by an operator

  bool isHealthy() const { return trouble.empty(); }
  StopTurn turn() const;
  // Its shim is about to report its role.
  bool isPending() const;
};
using Members = std::vector<ReplicaSetMember>;

Members membersOf(const Snapshot& snapshot);

// Of these reports, which may be null. One whose probe is silent counts only without a rival.
std::vector<size_t> findPrimaries(const std::vector<const protocol::InstanceStatus*>& reports);
// kRefused unless there is exactly one.
[[nodiscard]] Result<const ReplicaSetMember*> primaryOf(const ServiceName& service,
                                                        const Members& members);
// The primary's state, with the replica set's last successes.
std::optional<protocol::BackupStatus> backupOfReplicaSet(
    const std::vector<const protocol::InstanceStatus*>& reports);
std::vector<const protocol::InstanceStatus*> reportsOf(const Members& members);
// The lineage that all ready members should have; nullopt if that is unknown.
std::optional<protocol::BackupLineage> lineageOfReplicaSet(const Members& members);

// A replica set holds its elections in a stateful dependency, such as etcd. If that has no
// majority, these are its broken instances. Behind the replica set's own, they count like members
// that are not ready.
Members missingFromQuorum(const Members& electors);

template <typename... Kinds>
bool isStepOf(const Step& step) {
  return (std::holds_alternative<Kinds>(step) || ...);
}
// It gives a member a new process or new settings, or undoes that.
bool renewsMember(const Wave& wave);

// Stopping a member makes its program hand over, so none is withdrawn or drained before that.
Plan forReplicaSet(Plan plan, const Members& members);
// Moves the wave that should run next to `next`: broken members come first, and the primary last.
void chooseNextWave(std::vector<Wave>& waves, size_t next, const Members& members);

// Empty unless the wave stops a member that the replica set needs.
std::string whyDegrading(const Wave& wave, const Members& members);
// kRefused if that holds for any wave, given that the earlier ones succeed.
[[nodiscard]] Result<void> checkNotDegrading(const Plan& plan, Members members);

}  // namespace cctl::ops
