// The home and the temporary directories of a service's account on a host.
//
//   ROOT/tmp/UID/tmp/                      its /tmp, and its TMPDIR; a boot empties it
//   ROOT/tmp/UID/var/                      its /var/tmp
//   /dev/shm/clusterctl-TAG/UID/           its /dev/shm; TAG differs for each ROOT
//   DATA_DIR/.home/                        HOME
//
// The paths are short, because programs create Unix sockets below TMPDIR.
#pragma once

#include "model/core/host_paths.h"

namespace cctl::paths {

inline constexpr char kHomeName[] = ".home";

inline std::string accountsDir(std::string_view root) { return join(root, "tmp"); }
inline std::string accountDir(std::string_view root, uint32_t uid) {
  return join(accountsDir(root), std::to_string(uid));
}
inline std::string accountTmpDir(std::string_view root, uint32_t uid) {
  return join(accountDir(root, uid), "tmp");
}
inline std::string accountVarTmpDir(std::string_view root, uint32_t uid) {
  return join(accountDir(root, uid), "var");
}

}  // namespace cctl::paths
