// Keeps the files beside a SQLite database when its dump is restored. Blocks.
#pragma once

#include "shim/backup/dump_scope.h"

namespace cctl::shim {

// Gives `loaded` the other files of `previous`, which keeps them too. If the dump may be an
// archive of all files, only databases and what is older than the dump are passed on.
[[nodiscard]] Result<void> keepUndumpedFiles(const DumpScope& scope, const std::string& previous,
                                             const std::string& loaded);

}  // namespace cctl::shim
