// Checks the SQLite databases of a restored snapshot. Blocks, and belongs in a worker.
#pragma once

#include <string>
#include <vector>

#include "base/cancel.h"
#include "shim/backup/scratch_dir.h"

namespace cctl::shim {

// Fails if a database below the directory `below` is damaged. Returns notes on those that this host
// cannot check, as for lack of a collation or an extension, and on findings that sound data can
// have.
[[nodiscard]] Result<std::vector<std::string>> checkDatabases(const ScratchDir& scratch,
                                                              const std::string& below,
                                                              Deadline deadline);

}  // namespace cctl::shim
