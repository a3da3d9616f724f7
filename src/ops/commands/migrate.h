// `migrate`, `drain`, `undrain`: instances go to other hosts without interruption, since the new
// one is ready and published before the old one is withdrawn. What an instance keeps in its data
// directory stays behind, unless it is stateful: then it stops first and its data is copied.
#pragma once

#include <optional>

#include "ops/commands/lifecycle.h"
#include "ops/commands/moves.h"

namespace cctl::ops {

struct MigrateRequest {
  Target target;
  std::optional<HostName> from;  // needed without an index
  std::optional<HostName> to;    // nullopt: where `place` would put it
  Millis lock_wait{0};
  bool skip_unreachable = false;
  bool dry_run = false;
  bool without_data = false;  // a stateful instance may leave a host that is unreachable
};

// An error means that nothing was changed. kRefused when `place` does not allow the move.
[[nodiscard]] Result<MigrateOutcome> migrate(Operation& operation, const MigrateRequest& request);

// What `drain` does with instances that have nowhere to go.
enum class OnStuck {
  kRefuse,  // changes nothing, and says why and what to do
  kLeave,   // they go on running there
  kStop,    // until the host is undrained
};

struct DrainRequest {
  HostName host;
  OnStuck on_stuck = OnStuck::kRefuse;
  Millis lock_wait{0};
  bool skip_unreachable = false;  // the host itself may be out of reach
  bool dry_run = false;
  bool without_data = false;  // as for MigrateRequest
};

struct Stuck {
  InstanceId id;
  std::string why;  // with what to do
};

struct DrainOutcome {
  MigrateOutcome moved;
  std::vector<Stuck> stuck;                 // left or stopped, as asked
  std::vector<InstanceId> held;             // stopped by a person before: they stay as they are
  std::vector<InstanceId> stopped;          // of a dry run: that would be
  std::vector<DependantChange> dependants;  // of a dry run: those that would follow the stops
  std::vector<InstanceFailure> failures;    // of stopping; what left the inventory is for `apply`
  bool was_drained = false;
  bool marked = false;  // nothing new is placed there from now on
};

// Marks the host first, so that nothing new comes while things leave. When it is refused, or
// nothing could be moved and all was put back, the mark is taken off again.
[[nodiscard]] Result<DrainOutcome> drain(Operation& operation, const DrainRequest& request);

struct UndrainRequest {
  HostName host;
  bool back = false;  // moves instances there until their services are spread as well as can be
  Millis lock_wait{0};
  bool dry_run = false;
};

struct UndrainOutcome {
  bool was_drained = false;
  bool opened = false;  // the mark is gone, although some may not be ready
  MigrateOutcome back;  // what was moved there, or, not begun, what would be with `back`
  std::vector<InstanceId> started;          // of a dry run: that would be
  std::vector<DependantChange> dependants;  // of a dry run: those that would follow the starts
  std::vector<InstanceFailure> failures;
  Propagation propagation;
  std::optional<Error> error;
};

// Starts what the drain stopped, and takes the mark off: with an error or a failure it is still
// there. Nothing comes back by itself.
[[nodiscard]] Result<UndrainOutcome> undrain(Operation& operation, const UndrainRequest& request);

}  // namespace cctl::ops
