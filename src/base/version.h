// The version of this build: of clusterctl and of the shim inside it.
#pragma once

namespace cctl {

extern const char* const kVersion;  // e.g. "0.1.0"; cmake/build_info.cmake defines it

}  // namespace cctl
