#include "shim/os/kept_sandbox.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>

namespace cctl::shim {
namespace {

constexpr uint64_t kIsMountRoot = 0x2000;  // STATX_ATTR_MOUNT_ROOT, Linux 5.8

struct FileIdentity {
  uint32_t major;
  uint32_t minor;
  uint64_t inode;
  bool operator==(const FileIdentity&) const = default;
};

struct FoundFile {
  FileIdentity identity;
  bool is_mount_root;
};

std::optional<FoundFile> findFile(int dir, const std::string& path) {
  struct statx info{};
  if (::statx(dir, path.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &info) != 0) return std::nullopt;
  return FoundFile{{info.stx_dev_major, info.stx_dev_minor, info.stx_ino},
                   (info.stx_attributes & kIsMountRoot) != 0};
}

std::string relativeTargetOf(const SandboxMount& mount) {
  std::string path = "." + mount.base;
  for (const std::string& name : mount.below) path.append("/").append(name);
  return path;
}

}  // namespace

KeptSandbox::Handles KeptSandbox::openOwn() {
  return {.mount_namespace = ::open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC),
          .root = ::open("/", O_PATH | O_CLOEXEC),
          .mount_table = ::open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC)};
}

void KeptSandbox::keep(const SandboxPlan& plan, Handles handles) {
  plan_ = plan;
  namespace_.reset(handles.mount_namespace);
  root_.reset(handles.root);
  mount_table_.reset(handles.mount_table);
  if (!namespace_ || !root_ || !mount_table_) *this = {};
}

bool KeptSandbox::checkFits(const SandboxPlan& plan) {
  pollfd mounts_changed{.fd = mount_table_.get(), .events = POLLPRI, .revents = 0};
  if (namespace_ && plan == plan_ && ::poll(&mounts_changed, 1, 0) == 0 &&
      std::ranges::all_of(plan.mounts, [this](const auto& one) { return isInPlace(one); }))
    return true;
  *this = {};
  return false;
}

// Without any change of mounts, somebody may have replaced a source, renamed a directory above a
// target, or created a directory that the plan covers.
bool KeptSandbox::isInPlace(const SandboxMount& mount) const {
  using enum SandboxMount::Kind;
  const auto target = findFile(root_.get(), relativeTargetOf(mount));
  if (mount.kind == kDirectory) return target.has_value();
  if (mount.kind == kCover) return !target || target->is_mount_root;
  const auto source = findFile(AT_FDCWD, mount.source);
  if (!source) return !target && mount.is_optional;
  return target && target->is_mount_root && target->identity == source->identity;
}

// setns() moves to the top of the namespace, which is not the root of a shim in a chroot.
bool KeptSandbox::enter() const {
  return ::setns(namespace_.get(), CLONE_NEWNS) == 0 && ::fchdir(root_.get()) == 0 &&
         ::chroot(".") == 0;
}

}  // namespace cctl::shim
