// The home and the temporary directories of a service's account on a host.
//
//   ROOT/tmp/UID/tmp/                      its /tmp, and its TMPDIR; a boot empties it
//   ROOT/tmp/UID/var/                      its /var/tmp
//   /dev/shm/clusterctl-TAG/UID/           its /dev/shm; TAG differs for each ROOT
//   ROOT/services/S/instances/I/home       HOME: a directory, or a link to the next
//   DATA_DIR/.home/                        a home that has moved into the data
//
// The paths are short, because programs create Unix sockets below TMPDIR.
#pragma once

#include "model/core/host_paths.h"

namespace cctl::paths {

inline constexpr char kHomeName[] = ".home";

inline std::string homeDir(std::string_view root, std::string_view service, int index) {
  return join(instanceDir(root, service, index), "home");
}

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
