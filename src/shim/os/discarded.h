// Directories that may have too many files to remove in the loop, such as a linked release or
// {{tmp_dir}}. They are renamed at once, and removed in the background.
#pragma once

#include <string>

#include "base/result.h"
#include "shim/os/background.h"

namespace cctl::shim {

// Moves `path` out of the way, into `parent`. It may be missing.
[[nodiscard]] Result<void> discardDir(const std::string& path, const std::string& parent);

// Also removes what an earlier shim has left there.
void removeDiscarded(Background& background, const std::string& parent);

}  // namespace cctl::shim
