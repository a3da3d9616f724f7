// Carries out moves of instances, for `migrate`, `drain` and `undrain`.
#pragma once

#include "model/plan/move.h"
#include "ops/commands/deploy.h"

namespace cctl::ops {

// What became of the moves of one service.
struct ServiceMoves {
  ServiceName service;
  Version version;
  std::string spec;  // digest of what is deployed: that is moved, whatever the manifest says by now
  std::vector<Move> moves;
  std::optional<DeployOutcome> outcome;  // nullopt: not begun
};

struct MigrateOutcome {
  std::vector<ServiceMoves> services;
  Propagation propagation;
  std::optional<Error> error;  // why it ended early
  Millis took{0};
};

// Everything that is placed anywhere, by service.
using AllDesired = std::map<ServiceName, Desired>;

struct MoveSettings {
  std::string action;
  Millis lock_wait{0};
  bool skip_unreachable = false;
  bool dry_run = false;
  bool only_there = false;  // not to another host when that one is closed meanwhile
  bool only_from = false;   // not what somebody else has moved away meanwhile
  bool without_data = false;
};

MoveInput moveInput(const Inventory& inventory, const Manifest& manifest, const AllDesired& all,
                    std::set<HostName> closed);

void noteMove(MoveInput& input, const Move& move);

std::vector<InstanceId> instancesOf(const Placement& placement);

bool isPlacedOn(const HostName& host, const Desired& desired, const InstanceId& id);

// Those that roll-outs will be about too, so that no host is connected to twice.
void connectToAll(Operation& operation);

// Where nothing new can go: drained, or out of reach, of which a warning tells.
Result<std::set<HostName>> closedHosts(Operation& operation);

// One drain or undrain of a host at a time. Null for a dry run, which only looks.
Result<std::unique_ptr<Lease>> lockHost(Operation& operation, const HostName& host,
                                        const std::string& action, Millis wait, bool dry_run);

// All of them, one service after the other, until one fails. Releases and specs are looked at
// before the first is begun.
Result<MigrateOutcome> carryOutAll(Operation& operation, const MoveSettings& settings,
                                   std::vector<ServiceMoves> services);

// An earlier move that went on without the host, or lost it on the way, left instances running
// there: of `only`, or of any service. A host that is out of reach again keeps them for the next
// one.
Result<void> takeOffStrays(Operation& operation, const MoveSettings& settings, const HostName& name,
                           const std::string& only = "");

}  // namespace cctl::ops
