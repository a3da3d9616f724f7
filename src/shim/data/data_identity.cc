#include "shim/data/data_identity.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <vector>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

constexpr size_t kMaxSearchedDirs = 1'000;  // more than that are data, too

// Unlike a device number, it also tells bind mounts apart.
std::string mountIdOf(const std::string& dir) {
  const auto handle = openFile(dir, O_PATH | O_DIRECTORY);
  if (!handle) return {};
  const std::string info =
      readFile(fmt::format("/proc/self/fdinfo/{}", handle->get())).value_or("");
  for (const std::string_view line : splitAt(info, "\n"))
    if (line.starts_with("mnt_id:")) return std::string(line);
  return {};
}

}  // namespace

std::optional<DataIdentity> identifyData(const std::string& dir, const std::string& state_dir) {
  struct statx info {};
  if (::statx(AT_FDCWD, dir.c_str(), 0, STATX_INO | STATX_BTIME, &info) != 0) return std::nullopt;
  const std::string shims_mount = mountIdOf(state_dir);
  DataIdentity identity{.inode = info.stx_ino,
                        .on_own_mount = !shims_mount.empty() && mountIdOf(dir) != shims_mount};
  if ((info.stx_mask & STATX_BTIME) != 0)
    identity.born = info.stx_btime.tv_sec * 1'000'000'000 + info.stx_btime.tv_nsec;
  return identity;
}

bool hasAnyFile(const std::string& dir) {
  std::vector<std::string> dirs{dir};
  for (size_t next = 0; next < dirs.size(); ++next)
    for (const std::string& name : listDir(dirs[next]).value_or(std::vector<std::string>())) {
      std::string path = paths::join(dirs[next], name);
      if (!isDirectory(path) || dirs.size() == kMaxSearchedDirs) return true;
      dirs.push_back(std::move(path));
    }
  return false;
}

std::string whyNotOwnData(const DataIdentity& noted, const DataIdentity& found, bool has_files) {
  if (noted.on_own_mount && !found.on_own_mount) return "was on a volume that is not mounted";
  if (has_files || (found.inode == noted.inode && found.born == noted.born)) return {};
  return "is empty, and not the directory that it has used";
}

}  // namespace cctl::shim
