// `deploy`, and the stages of every other command that changes one group of services.
//
// This folder has one module for each changing command. A command only says what it wants; the
// stages of change/wanted.h and the engine do the rest. So most commands are a kind of deploy:
//
//   apply                  a deploy of each service that differs from the inventory
//   rollback               a deploy of an earlier spec
//   migrate, drain         a deploy of a new placement
//   data restore           a move whose data comes from a snapshot
//   scale                  a move without a source, or a withdrawal
//   start, stop, restart, reload, signal, retire, an instance's drain
//                          the same transaction, with another Action in the intent
//   unbootstrap            an intent for each service; they drain side by side, and commit nothing
//   --without-quorum       an intent for each instance, without a lock or the registry
//
// A command's options, and who may use them, are a row in model/commands/command_table.cc. Its
// arguments are parsed in src/cli/commands.
#pragma once

#include "ops/change/outcome.h"
#include "ops/change/resolve.h"

namespace cctl::ops {

// The four stages after `resolve`. The services succeed or roll back together. An error means that
// no instance was changed; what went wrong later is in the outcomes.
[[nodiscard]] Result<DeployOutcomes> rollOut(Operation& operation, const Wanted& wanted);
// What a dry run of it would refuse. It changes nothing.
[[nodiscard]] Result<void> checkRollout(Operation& operation, const Wanted& wanted);

[[nodiscard]] Result<DeployOutcomes> deploy(Operation& operation, const DeployRequest& request);

}  // namespace cctl::ops
