#include "shim/container/read_only_mounts.h"

#include <sys/mount.h>

#include <charconv>

#include "base/file.h"
#include "base/split.h"
#include "shim/container/layout.h"

namespace cctl::shim {
namespace {

// A space, for example, is written as \040.
std::string unescapeMountPath(std::string_view text) {
  std::string path;
  for (size_t at = 0; at < text.size(); ++at) {
    char c = text[at];
    if (c == '\\') {
      const std::string_view digits = text.substr(at + 1, 3);
      std::from_chars(digits.begin(), digits.end(), c, 8);
      at += digits.size();
    }
    path += c;
  }
  return path;
}

}  // namespace

std::vector<MountPoint> mountPointsBelow(const std::string& dir, std::string_view mountinfo) {
  std::vector<MountPoint> found;
  for (const std::string_view line : splitAt(mountinfo, "\n")) {
    const std::vector<std::string_view> fields = splitAt(line, " ");
    if (fields.size() < 6 || !fields[4].starts_with(dir + "/")) continue;
    MountPoint& point = found.emplace_back();
    point.path = unescapeMountPath(fields[4]);
    for (const std::string_view option : splitAt(fields[5], ",")) {
      if (option == "nosuid") point.flags |= MS_NOSUID;
      if (option == "noexec") point.flags |= MS_NOEXEC;
    }
  }
  return found;
}

// The views are private, because a disk that the host mounted later would arrive writable.
Result<void> protectReadOnlyMounts(std::vector<HostMount>& mounts) {
  for (size_t i = 0; i < mounts.size(); ++i) {
    HostMount& mount = mounts[i];
    if (!mount.read_only || !isDirectory(mount.host)) continue;
    const std::string view = fmt::format("{}/{}", layout::kReadOnlyViews, i);
    CCTL_CHECK(makeDirs(view));
    if (::mount(mount.host.c_str(), view.c_str(), nullptr, MS_BIND | MS_REC, nullptr) != 0 ||
        ::mount(nullptr, view.c_str(), nullptr, MS_PRIVATE | MS_REC, nullptr) != 0)
      return failErrno(errno, "cannot mount " + mount.host);
    mount.host = view;
  }
  CCTL_TRY(const std::string mountinfo, readFile("/proc/self/mountinfo"));
  for (const MountPoint& point : mountPointsBelow(layout::kReadOnlyViews, mountinfo)) {
    const unsigned long flags = MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NODEV | point.flags;
    // A mount that another one covers is no longer at its path.
    if (::mount(nullptr, point.path.c_str(), nullptr, flags, nullptr) != 0 && errno != ENOENT &&
        errno != EINVAL)
      return failErrno(errno, "cannot make a mount read-only: " + point.path);
  }
  return {};
}

}  // namespace cctl::shim
