// Read-only mounts that include the file systems below their directory. A runtime makes only the
// top one read-only.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "model/core/container.h"

namespace cctl::shim {

struct MountPoint {
  std::string path;
  unsigned long flags = 0;  // those of mount(2) that a remount would clear
  bool operator==(const MountPoint&) const = default;
};
// From the text of /proc/self/mountinfo. Pure.
std::vector<MountPoint> mountPointsBelow(const std::string& dir, std::string_view mountinfo);

// Points each read-only directory to a view of it in which every mount is read-only. Only the
// runner calls it, because it changes the mount namespace.
[[nodiscard]] Result<void> protectReadOnlyMounts(std::vector<HostMount>& mounts);

}  // namespace cctl::shim
