// Tells one data directory from another, across boots.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cctl::shim {

// Device numbers are not part of it, because they can change at a boot.
struct DataIdentity {
  uint64_t inode = 0;
  int64_t born = 0;  // in ns, since inodes are reused; 0 if the file system does not record it
  bool on_own_mount = false;  // not on the mount of the shim's state

  bool operator==(const DataIdentity&) const = default;
};

// nullopt if `dir` is missing.
std::optional<DataIdentity> identifyData(const std::string& dir, const std::string& state_dir);

// Directories alone do not count: mkfs and the shim itself create some.
bool hasAnyFile(const std::string& dir);

// Completes "The directory ...", or is empty if `found` may be used. Another directory with files
// may: somebody has restored or copied the data.
std::string whyNotOwnData(const DataIdentity& noted, const DataIdentity& found, bool has_files);

}  // namespace cctl::shim
