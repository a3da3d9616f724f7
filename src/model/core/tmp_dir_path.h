// Where {{tmp_dir}} is on a host: ROOT/services/S/instances/I/generations/N/tmp.
#pragma once

#include "model/core/host_paths.h"

namespace cctl::paths {

// Also inside the directories that stand in for a generation's, as for a one-off command.
inline constexpr std::string_view kTmpDirName = "tmp";

inline std::string tmpDir(std::string_view root, std::string_view service, int index,
                          uint64_t generation) {
  return join(generationDir(root, service, index, generation), kTmpDirName);
}

}  // namespace cctl::paths
