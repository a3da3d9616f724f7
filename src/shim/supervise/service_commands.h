// The results of a generation's short commands, and the start of its `pre_stop` hook.
#pragma once

#include "shim/supervise/generation.h"
#include "shim/supervise/requests.h"

namespace cctl::shim {

// kFailed, with the end of its output, unless it has succeeded.
[[nodiscard]] Result<void> outcomeOfCommand(const CommandResult& result, const std::string& program,
                                            const std::vector<std::string>& secrets);

// Only a ready instance has a role to hand over. `generation` may be null.
bool hasPreStopToRun(const Generation* generation);
// A failure is journaled. `done` is not called if this returns an error.
[[nodiscard]] Result<std::unique_ptr<Command>> startPreStop(const Platform& platform,
                                                            const Generation& generation,
                                                            const ReplyTo<void>& done);

}  // namespace cctl::shim
