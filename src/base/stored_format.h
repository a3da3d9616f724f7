// Refuses stored JSON that a newer release has written in a newer format.
#pragma once

#include <string_view>

#include "base/json.h"
#include "base/result.h"

namespace cctl {

// Checks the member "format" of `json` against `supported`, the newest format that the caller can
// read. A value without that member has format 1. `where` names the file or register.
// kRefused: the format is newer. kCorrupt: the member is not a positive integer.
[[nodiscard]] Result<void> refuseNewerFormat(const Json& json, int supported,
                                             std::string_view where);

}  // namespace cctl
