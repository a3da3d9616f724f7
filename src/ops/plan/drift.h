// One way in which a service differs from its desired state.
#pragma once

#include <optional>
#include <string>

#include "ops/advice/next_step.h"
#include "ops/core/snapshot.h"
#include "ops/serving/serving.h"

namespace cctl::ops {

// In the order of their repair. See repair_plan.cc.
enum class Wrong {
  kStaleLock,
  kUnrecordedStop,   // a stop without a quorum
  kUnrecordedStart,  // a start without a quorum
  kUnrecordedMove,   // clients use the new host of an interrupted move
  kApart,            // the owner of its data has moved to another host
  kUnpublished,      // it is ready, and clients are not sent to it
  kRunsStopped,      // it runs or is published, although an operator stopped it
  kOrphan,           // it runs where it is not placed, or beside its successor
  kLost,             // its host is down
  kGivenUp,          // it has failed, or is in a crash loop
  kNotStarted,       // its generation exists
  kMissing,          // its host has no generation of it
  kOutdated,         // it has another spec
  kInterrupted,      // a rollout or a move is incomplete
  kHealth,           // its endpoint has the wrong state
  kAddress,          // its host has a new address
  kObsoleteSkip,     // a host that is recorded as skipped has caught up
  kUnstaged,
  kStaleSettings,  // alerts or views of a host
  kStaleRoutes,
  kStaleRendering,
};

struct Drift {
  Wrong kind = Wrong::kHealth;
  InstanceId id{};  // index -1: the whole service
  HostName host{};
  // Whether the reconciler may repair it. It may not if the registry could be the outdated side, or
  // if an operator must choose.
  bool is_repairable = true;
  std::string problem{};  // its cause, without a command
  Remedies remedies{};
  std::string repaired{};  // what to report after the repair
  bool is_from_interruption = false;
  Millis due_in{0};  // until the repair may begin

  // The following fields are the input of the repair.
  int generation = 0;
  std::optional<Endpoint> endpoint{};  // the right entry
  Sight because = Sight::kUnknown;
  Held held{};
  bool withdraws = false;
  bool removes = false;   // the instance from its host, not only one generation
  bool is_retry = false;  // of an update that has failed before
  bool signals = false;   // of a stale rendering: its process is reloaded or restarted

  std::string subject() const { return id.index < 0 ? id.service.str() : id.text(); }
  // Whether its repair is reported at once, as a warning.
  bool isWarning() const { return (is_from_interruption || !is_repairable) && !repaired.empty(); }
  // Identifies the drift for as long as it lasts.
  std::string key() const {
    return fmt::format("{} {} {} {}", static_cast<int>(kind), id.index, host, generation);
  }
};

}  // namespace cctl::ops
