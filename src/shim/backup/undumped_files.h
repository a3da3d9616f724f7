// Keeps the files beside a SQLite database when its dump is restored. Blocks.
#pragma once

#include "shim/backup/dump_scope.h"

namespace cctl::shim {

// Gives `loaded` the other files of `previous`, which keeps them too. It does nothing for an
// archive of all files.
[[nodiscard]] Result<void> keepUndumpedFiles(const DumpScope& scope, const std::string& previous,
                                             const std::string& loaded);

}  // namespace cctl::shim
