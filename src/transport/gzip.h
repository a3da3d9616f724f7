// Compresses the shim for the hosts that have gzip(1).
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl::ssh {

// The result is kept under `digest` until the process ends, so that all hosts share it.
// Thread-safe.
[[nodiscard]] Result<std::string_view> gzippedOnce(const std::string& digest,
                                                   std::string_view bytes);

}  // namespace cctl::ssh
