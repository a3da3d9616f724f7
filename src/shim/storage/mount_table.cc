#include "shim/storage/mount_table.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <algorithm>
#include <climits>
#include <cstdlib>

#include "base/file.h"
#include "base/split.h"
#include "shim/os/kept_file.h"

namespace cctl::shim {
namespace {

bool isListed(const std::string& type, std::string_view list) {
  return std::ranges::count(splitAt(list, " "), type) > 0;
}

// The kernel writes spaces, tabs, newlines and backslashes as three octal digits.
std::string unescapeMountPoint(std::string_view text) {
  std::string plain;
  for (size_t at = 0; at < text.size(); ++at) {
    const bool is_escape = text[at] == '\\' && at + 3 < text.size();
    plain += is_escape ? static_cast<char>(
                             std::strtol(std::string(text.substr(at + 1, 3)).c_str(), nullptr, 8))
                       : text[at];
    if (is_escape) at += 3;
  }
  return plain;
}

}  // namespace

bool MountEntry::isVolatile() const {
  return isListed(type,
                  "autofs binfmt_misc bpf cgroup cgroup2 configfs debugfs devpts devtmpfs efivarfs "
                  "fuse.gvfsd-fuse fuse.lxcfs fuse.portal fusectl hugetlbfs mqueue nfsd nsfs "
                  "overlay proc pstore ramfs rpc_pipefs securityfs "
                  "selinuxfs squashfs sysfs tmpfs tracefs");
}

bool MountEntry::mayHang() const {
  return !isListed(type, "btrfs ext2 ext3 ext4 f2fs overlay tmpfs xfs zfs");
}

MountTable parseMountTable(std::string_view text) {
  MountTable table;
  for (const std::string_view line : splitAt(text, "\n")) {
    const std::vector<std::string_view> fields = splitAt(line, " ");
    const auto dash = std::ranges::find(fields, "-");
    if (dash - fields.begin() < 6 || fields.end() - dash < 2) continue;
    table.push_back({std::string(fields[0]), std::string(fields[2]), unescapeMountPoint(fields[4]),
                     std::string(dash[1])});
  }
  return table;
}

MountTable readMountTable() {
  return parseMountTable(readFile("/proc/self/mountinfo").value_or(""));
}

const CurrentMounts& currentMounts() {
  static CurrentMounts mounts;
  static KeptProcFile file("/proc/self/mountinfo");
  const bool is_new = file.openIfNeeded();
  pollfd change{.fd = file.get(), .events = POLLPRI, .revents = 0};
  if (!is_new && ::poll(&change, 1, 0) == 0 && !mounts.table.empty()) return mounts;
  mounts = {readMountTable(), mounts.revision + 1};
  return mounts;
}

std::string mountIdOf(const std::string& path) {
  if (struct statx info{}; ::statx(AT_FDCWD, path.c_str(), AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC,
                                   STATX_MNT_ID, &info) == 0 &&
                           (info.stx_mask & STATX_MNT_ID) != 0)
    return std::to_string(info.stx_mnt_id);
  // Before Linux 5.8.
  const auto handle = openFile(path, O_PATH);
  if (!handle) return {};
  const std::string info =
      readFile(fmt::format("/proc/self/fdinfo/{}", handle->get())).value_or("");
  for (const std::string_view line : splitAt(info, "\n"))
    if (line.starts_with("mnt_id:")) return std::string(splitAt(line, "\t ").back());
  return {};
}

std::string withoutLinks(const std::string& path) {
  std::string real(PATH_MAX, '\0');
  return ::realpath(path.c_str(), real.data()) == nullptr ? path : real.substr(0, real.find('\0'));
}

const MountEntry* findMount(const MountTable& table, const std::string& id) {
  const auto found = std::ranges::find(table, id, &MountEntry::id);
  return found == table.end() ? nullptr : &*found;
}

std::vector<MountEntry> mountsBelow(const MountTable& table, const std::string& dir) {
  std::vector<MountEntry> below;
  for (const MountEntry& entry : table)
    if (isBelow(entry.point, dir)) below.push_back(entry);
  return below;
}

}  // namespace cctl::shim
