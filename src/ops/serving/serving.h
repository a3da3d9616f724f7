// Says whether an instance serves. Plans, rollouts, the master, `status`, the metrics and the
// dashboard all ask here. The whole folder is pure; ops/serving_checks asks the hosts.
//
// An instance *serves* if it is published as ready, the generation behind that endpoint is ready,
// and it has no *lapse*, which is a failure of its repeated readiness check. A job is never
// published, so it never serves. An instance is *wanted* unless an operator has stopped or drained
// it, and *down* if it is wanted and gets no clients. In an *outage*, instances are wanted and none
// serves.
//
// The questions build on each other:
// 1. standing.h: does this instance work, and what does an operator want for it?
// 2. availability.h: may these instances go, and in which order? A *dip* is the time during which
//    they are gone.
// 3. replica_members.h and joint_turn.h: the same for a service with a primary.
// 4. withdrawals.h: which ready instances should get no clients?
// 5. drain_time.h: how long may the clients of an instance take to leave?
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "ops/serving/standing.h"

namespace cctl::ops {

// From the best to the worst.
enum class Serving {
  kServing,
  kLapsed,   // it fails its repeated check, but still gets clients
  kUnknown,  // it gets clients, but its host has not answered
  kOut,
};

// What is known of the process behind an endpoint.
enum class Sight {
  kUnknown,  // its host does not answer, and is not known to be down
  kHostDown,
  kReady,
  kFailing,  // it crashed or fails its liveness check
  kAbsent,   // it is stopped, or stops or starts on request
  // For a ready process; see withdrawals.h.
  kLapsed,
  kRestartDue,
  kBackupDue,
  kPassed,  // a recovery could not replace it; see plan/targets.h
};

// Whether the process has crashed, cannot start, is late or fails its liveness check.
bool isFailing(const protocol::InstanceStatus& status);

// `endpoint` is null if the instance has none. `report` is null if its host has not answered.
Serving servingOf(const Endpoint* endpoint, const std::vector<protocol::InstanceStatus>* report);
// For one generation on a host that has answered. `published` is sorted by index.
bool serves(const protocol::InstanceStatus& status, std::string_view host,
            const std::vector<Endpoint>& published);

// An endpoint, and what its host says about it. The pointers lead into the snapshot.
struct Replica {
  const Endpoint* endpoint = nullptr;
  const protocol::InstanceStatus* status = nullptr;  // null: its host has not reported it
  Serving serving = Serving::kOut;

  const InstanceId& id() const { return endpoint->instance; }
  bool isReady() const;  // by its host, whether or not it gets clients
  bool serves() const { return serving == Serving::kServing; }
};
// A host that the leader has found to be down serves nothing.
std::vector<Replica> replicasOf(const Snapshot& snapshot);

// The instances that serve. With `least`, also those in a worse state, down to that one.
std::set<InstanceId> findServing(const Snapshot& snapshot, Serving least = Serving::kServing);
size_t countServing(const Snapshot& snapshot, const std::vector<InstanceId>& except = {},
                    Serving least = Serving::kServing);
// The instances that are placed, and that no operator has stopped or drained.
size_t countWanted(const Snapshot& snapshot);

// "api/2 on host3 fails its readiness check"
std::string whyNotServing(const Snapshot& snapshot, const Placed& placed);

}  // namespace cctl::ops
