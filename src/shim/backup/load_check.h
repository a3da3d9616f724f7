// Notices a `load` that exits with 0 although the program has not taken the data, as when it only
// writes a file that the program replaces at its stop. Blocks.
#pragma once

#include "shim/backup/restic.h"

namespace cctl::shim {

enum class Loaded { kData, kNothing /* the input was the dump of an empty instance */ };

// Runs `load`, which returns the size of its input, between two trials of `dump`. It fails if the
// second has hardly grown. A `dump` that fails or is slow proves nothing.
[[nodiscard]] Result<Loaded> loadAndCheck(const InsideCommand& dump,
                                          const std::function<Result<uint64_t>()>& load);

}  // namespace cctl::shim
