// Carries out moves of instances, for `migrate`, `drain` and `undrain`.
#pragma once

#include "model/place/occupancy.h"
#include "ops/commands/roll_out.h"

namespace cctl::ops {

// What became of the moves of one service.
struct ServiceMoves {
  ServiceMoves(ServiceName name, const Desired& desired, std::vector<Move> all = {})
      : service(std::move(name)), version(desired.version), moves(std::move(all)) {}

  ServiceName service;
  Version version;
  RolloutTarget target;  // is moved, whatever the manifest says by now; set by carryOutMoves()
  std::vector<Move> moves;
  std::optional<DeployOutcome> outcome;  // nullopt: not begun
};

struct MigrateOutcome : ChangeOutcome {
  std::vector<ServiceMoves> services;

  bool hasBegunAny() const;
  // Whether an instance has moved, or may have: one whose move was not wholly undone.
  bool hasMovedAny() const;
};

struct MoveSettings : ChangeOptions {
  std::string action;
  bool only_there = false;  // not to another host when that one is closed meanwhile
  bool only_from = false;   // not what somebody else has moved away meanwhile
  std::optional<RestoreSource> restore{};
};

using AllDesired = std::map<ServiceName, Desired>;
// What the hosts carry before a command moves instances of `only`, or of any service if that is
// null.
Result<Occupancy> occupancyForMoves(Operation& operation, const AllDesired& all,
                                    const Manifest* only = nullptr);
// Marks the hosts that the command cannot reach as down, each with a warning. A command that
// chooses hosts needs that.
Result<void> markUnreachable(Operation& operation, Occupancy& occupancy);
// Chooses or checks the new host, and enters the move into `occupancy`.
Result<Move> planMove(Operation& operation, Occupancy& occupancy, const Manifest& manifest,
                      const Desired& desired, const Placed& placed,
                      const std::optional<HostName>& to = {});

// One service's moves, as a rollout of what is deployed to other places. `moves` has its target.
Result<WantedService> resolveMoves(Operation& operation, const MoveSettings& settings,
                                   const ServiceMoves& moves);
Wanted withMoves(WantedService service, const ServiceMoves& moves);

// One drain or undrain of a host at a time. Null for a dry run, which only looks.
Result<std::unique_ptr<Lease>> lockHost(Operation& operation, const HostName& host,
                                        const MoveSettings& settings);

// Those of `outcome`, stateless ones side by side, until one fails. A refusal of any comes before
// the first is begun. The caller runs `finish`.
Result<void> carryOutMoves(Operation& operation, const MoveSettings& settings,
                           MigrateOutcome& outcome);

// An earlier move that went on without the host, or lost it on the way, left instances running
// there: of `only`, or of any service. An unreachable host keeps them for the next command.
Result<void> removeOrphansOn(Operation& operation, const MoveSettings& settings,
                             const HostName& host, const std::string& only = "");

}  // namespace cctl::ops
