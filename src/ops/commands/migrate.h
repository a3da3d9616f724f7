// `migrate`, `drain`, `undrain`: instances go to other hosts without interruption, since the new
// one is ready and published before the old one is withdrawn. What an instance keeps in its data
// directory stays behind, unless it is stateful: then it stops first and its data is copied.
#pragma once

#include "ops/commands/lifecycle.h"
#include "ops/commands/moves.h"

namespace cctl::ops {

struct MigrateRequest : ChangeOptions {
  Target target{};
  std::optional<HostName> from{};  // needed without an index
  std::optional<HostName> to{};    // nullopt: where `place` would put it
};

// An error means that nothing was changed. kRefused when `place` does not allow the move.
[[nodiscard]] Result<MigrateOutcome> migrate(Operation& operation, const MigrateRequest& request);

// What `drain` does with instances that have nowhere to go.
enum class OnStuck {
  kRefuse,  // changes nothing, and says why and what to do
  kLeave,   // they go on running there
  kStop,    // until the host is undrained
};

struct DrainRequest : ChangeOptions {
  HostName host{};
  OnStuck on_stuck = OnStuck::kRefuse;
  bool keep_data = false;  // stateful instances count as stuck
  std::set<HostName> leaving{};  // the command drains these too, so they get no instance
};

struct Stuck {
  InstanceId id;
  std::string why;  // with what to do
};

// Its own failures and dependants are those of the stops.
struct DrainOutcome : MigrateOutcome {
  std::vector<Stuck> stuck;         // left or stopped, as asked
  std::vector<InstanceId> held;     // stopped by a person before: they stay as they are
  std::vector<InstanceId> stopped;  // of a dry run: that would be
  bool was_drained = false;
  bool marked = false;  // nothing new is placed there from now on
};

// Marks the host first, so that nothing new comes while things leave. When it is refused, or
// nothing could be moved and all was put back, the mark is taken off again.
[[nodiscard]] Result<DrainOutcome> drain(Operation& operation, const DrainRequest& request);

struct UndrainRequest : ChangeOptions {
  HostName host{};
  bool back = false;  // returns what a drain or failover moved, and more for a better spread
  bool keep_data = false;  // but no stateful ones
  std::vector<HostName> later{};  // the command opens these next; their instances wait for them
};

struct UndrainOutcome : ChangeOutcome {
  bool was_drained = false;
  bool opened = false;  // the mark is gone, although some may not be ready
  MigrateOutcome back;  // what was moved there, or, not begun, what would be with `back`
  std::vector<InstanceId> started;  // of a dry run: that would be
};

// Starts what the drain stopped, and takes the mark off: with an error or a failure it is still
// there. Nothing comes back by itself.
[[nodiscard]] Result<UndrainOutcome> undrain(Operation& operation, const UndrainRequest& request);

}  // namespace cctl::ops
