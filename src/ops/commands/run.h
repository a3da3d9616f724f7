// `run SERVICE -- COMMAND`: a one-off command with a service's release, user, environment and
// config.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/runs/one_off.h"

namespace cctl::ops {

struct RunCommandRequest {
  ServiceName service;
  std::optional<Version> version{};    // with the inventory's manifest; nullopt: as deployed
  std::optional<HostName> host{};      // nullopt: the first reachable host of an instance
  std::vector<std::string> command{};  // templates
  Millis timeout{0};                   // 0: none
  bool dry_run = false;
  OnRunOutput on_output{};
  bool masks_secrets = true;  // in the output
  RunInput* input = nullptr;
  bool watches_input = false;  // see protocol::RunRequest
  bool inside = false;         // of a running instance, instead of beside it
  std::optional<int> index{};  // with `inside`; nullopt: the primary, or the first that runs
};

struct RunCommandOutcome {
  HostName host{};
  Version version{};
  std::optional<protocol::RunResult> result{};  // nullopt for a dry run
  bool masked_stdout = false;
};

// Blocks until the command has ended, and records it in the history. It takes no lock, so that a
// long command does not hold up deploys.
[[nodiscard]] Result<RunCommandOutcome> runCommand(Operation& operation,
                                                   const RunCommandRequest& request);

}  // namespace cctl::ops
