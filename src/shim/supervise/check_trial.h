// Tries the health checks of new settings on the process that runs, before they can withdraw or
// kill it.
#pragma once

#include "shim/supervise/generation.h"
#include "shim/supervise/requests.h"

namespace cctl::shim {

// kRefused if the process fails a check that the manifest has. A default that it fails is no error:
// the result then says which one waits for its next start. `done` may outlive the generation.
void tryChecks(Generation& generation, const protocol::GenerationSpec& next,
               const ReplyTo<std::string>& done);

}  // namespace cctl::shim
