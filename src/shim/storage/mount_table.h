// The mounts of this host. Nothing here touches a mounted file system, unless it says so.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cctl::shim {

struct MountEntry {
  std::string id;
  std::string device;  // "MAJOR:MINOR"
  std::string point;
  std::string type;

  // Its files do not outlast a boot, or are no data.
  bool isVolatile() const;
  // Its server may stop answering, and then every access to it hangs.
  bool mayHang() const;
};
using MountTable = std::vector<MountEntry>;

// `text` is that of /proc/self/mountinfo.
MountTable parseMountTable(std::string_view text);
MountTable readMountTable();

struct CurrentMounts {
  MountTable table;
  uint64_t revision = 0;  // grows with each change
};
// Reads the table only if the kernel reports a change since the last call.
const CurrentMounts& currentMounts();

// Both touch `path`. The ID is empty if it is missing.
std::string mountIdOf(const std::string& path);
std::string withoutLinks(const std::string& path);

// Null if there is none.
const MountEntry* findMount(const MountTable& table, const std::string& id);
// The mount points below `dir`, which must have no links.
std::vector<MountEntry> mountsBelow(const MountTable& table, const std::string& dir);

// False if the two are equal.
inline bool isBelow(std::string_view path, std::string_view dir) {
  return path.size() > dir.size() && path.starts_with(dir) &&
         (dir == "/" || path[dir.size()] == '/');
}

}  // namespace cctl::shim
