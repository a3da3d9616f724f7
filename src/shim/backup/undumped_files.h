// Keeps the files beside a SQLite database when its dump is restored. Blocks.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::shim {

// Gives `loaded` the other files of `previous`, which keeps them too. It does nothing for another
// kind of dump, because a server's own files cannot be told from the rest.
[[nodiscard]] Result<void> keepUndumpedFiles(const protocol::GenerationSpec& spec,
                                             const std::string& previous,
                                             const std::string& loaded);

}  // namespace cctl::shim
