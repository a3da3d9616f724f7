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
  // Whether its shim has yet to report its role.
  bool isPending() const;
};
using Members = std::vector<ReplicaSetMember>;

Members membersOf(const Snapshot& snapshot);

// The indexes of the reports that claim the primary role. A report may be null. A member whose
// probe no longer answers counts only if no other claims the role.
std::vector<size_t> findPrimaries(const std::vector<const protocol::InstanceStatus*>& reports);
// The member that is primary. kRefused unless there is exactly one.
[[nodiscard]] Result<const ReplicaSetMember*> primaryOf(const ServiceName& service,
                                                        const Members& members);
// The backup status of the primary, with the last successes of any member.
std::optional<protocol::BackupStatus> backupOfReplicaSet(
    const std::vector<const protocol::InstanceStatus*>& reports);
std::vector<const protocol::InstanceStatus*> reportsOf(const Members& members);
// The lineage that all ready members should have; nullopt if that is unknown.
std::optional<protocol::BackupLineage> lineageOfReplicaSet(const Members& members);

// The broken instances of `electors`, if those have no majority. Electors are a stateful dependency
// in which a replica set holds its elections, such as etcd. The result is appended to the replica
// set's own members, and counts like members that are not ready.
Members missingFromQuorum(const Members& electors);

template <typename... Kinds>
bool isStepOf(const Step& step) {
  return (std::holds_alternative<Kinds>(step) || ...);
}
// Whether the wave gives a member a new process or new settings, or undoes that.
bool renewsMember(const Wave& wave);

// Adapts a plan to a replica set. No member is withdrawn or drained before it stops, because only
// its stop makes the program hand over.
Plan forReplicaSet(Plan plan, const Members& members);
// Moves the wave that should run next to `next`: broken members come first, and the primary last.
void chooseNextWave(std::vector<Wave>& waves, size_t next, const Members& members);

// Why the replica set cannot spare a member that the wave stops. Empty if it can.
std::string whyDegrading(const Wave& wave, const Members& members);
// kRefused if whyDegrading() objects to any wave, given that the earlier ones succeed.
[[nodiscard]] Result<void> checkNotDegrading(const Plan& plan, Members members);

}  // namespace cctl::ops
