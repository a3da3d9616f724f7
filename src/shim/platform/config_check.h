// Runs a generation's `check` beside the instance.
#pragma once

#include "shim/host.h"
#include "shim/launch/command.h"

namespace cctl::shim {

// Checks the files in the generation's directory.
std::unique_ptr<Command> startConfigCheck(Host& host, const protocol::GenerationSpec& spec,
                                          Command::Done done);
// A running process uses conf/, so this check gets a copy in which every mention of that directory
// names the copy instead.
[[nodiscard]] Result<std::unique_ptr<Command>> startStagedCheck(
    Host& host, const protocol::GenerationSpec& spec, Command::Done done);

}  // namespace cctl::shim
