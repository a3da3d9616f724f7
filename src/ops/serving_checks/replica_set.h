// Asks the members of a replica set for their roles, and waits for them.
#pragma once

#include "ops/effects/execution.h"
#include "ops/serving/replica_members.h"

namespace cctl::ops {

// Asks the hosts for the members and their roles. It uses no cache.
[[nodiscard]] Result<Members> observeMembers(Operation& operation, const ServiceName& service);

// Like observeMembers(), and it appends missingFromQuorum() of each dependency.
[[nodiscard]] Result<Members> observeWithElectors(Operation& operation, const Manifest& manifest);

// Waits a few seconds for an election to end, and returns the primary. kRefused unless there is
// exactly one.
[[nodiscard]] Result<ReplicaSetMember> awaitPrimary(Operation& operation,
                                                    const ServiceName& service,
                                                    Millis patience = Millis(10'000));

// Makes `waves[next]` the wave whose turn it is, and waits until the replica set can spare its
// member. Returns the standbys that are ready then.
[[nodiscard]] Result<std::set<InstanceId>> awaitTurn(const Execution& run, std::vector<Wave>& waves,
                                                     size_t next);

// Chooses the next wave of an undo in the same way, but never waits for long.
void chooseNextUndo(const Execution& run, std::vector<Wave>& waves, size_t next);

// After a wave: if the primary has new settings, fails unless a standby goes on following it.
[[nodiscard]] Result<void> observeStandbys(const Execution& run, const Wave& wave,
                                           const Progress& progress);

// Gives the start of a member up once the other standbys have stopped replicating, because
// synchronous commits wait meanwhile. Empty for any other service.
Effects::Guard guardOfStandbys(const Execution& run, const Progress& progress);

// Sends the backup lineage to each ready member, so that it can continue the backups once it is
// elected. A failure is a warning.
void shareLineage(Operation& operation, const ServiceName& service);

}  // namespace cctl::ops
