// Starts a second, empty copy of an instance, and loads a dump into it. Blocks.
#pragma once

#include "protocol/generation_spec.h"
#include "shim/backup/load_check.h"
#include "shim/backup/process.h"

namespace cctl::shim {

struct Host;

// Call it only inside a sandbox, whose end also ends the instance.
[[nodiscard]] Result<LoadOutcome> loadIntoScratchInstance(const Host& host,
                                                          protocol::GenerationSpec spec,
                                                          const std::string& dump_file,
                                                          Deadline deadline,
                                                          const ByteCounter& counter);

}  // namespace cctl::shim
