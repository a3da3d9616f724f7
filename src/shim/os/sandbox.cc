#include "shim/os/sandbox.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <ranges>

#include "base/fd.h"
#include "shim/os/blocking_children.h"
#include "shim/os/call_filter.h"
#include "shim/os/shared_number.h"

namespace cctl::shim {
namespace {

// The mount API of Linux 5.12, which older C libraries lack. The numbers are those of every
// architecture.
constexpr long kOpenTreeCall = 428;
constexpr long kMoveMountCall = 429;
constexpr long kMountSetattrCall = 442;
constexpr unsigned kCloneTree = 1;              // OPEN_TREE_CLONE
constexpr unsigned kWholeTree = 0x8000;         // AT_RECURSIVE
constexpr unsigned kBetweenDescriptors = 0x44;  // MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH

bool makeTreeReadOnly(int dir, const char* path) {
  const std::array<uint64_t, 4> attributes{1, 0, 0, 0};  // sets MOUNT_ATTR_RDONLY
  return ::syscall(kMountSetattrCall, dir, path, AT_EMPTY_PATH | kWholeTree, attributes.data(),
                   sizeof attributes) == 0;
}

std::array<char, 32> pathOfDescriptor(const Fd& fd) {
  std::array<char, 32> path{};
  fmt::format_to_n(path.data(), path.size() - 1, "/proc/self/fd/{}", fd.get());
  return path;
}

// A clone keeps the flags that its mounts have now, whatever happens to the originals. A plain bind
// mount also works before Linux 5.12.
bool needsClone(const SandboxPlan& plan, const SandboxMount& mount) {
  return plan.is_strict || mount.read_only;
}

Fd openMountSource(const SandboxPlan& plan, const SandboxMount& mount) {
  if (!needsClone(plan, mount)) return Fd(::open(mount.source.c_str(), O_PATH | O_CLOEXEC));
  Fd tree(static_cast<int>(::syscall(kOpenTreeCall, AT_FDCWD, mount.source.c_str(),
                                     kCloneTree | kWholeTree | O_CLOEXEC)));
  return tree && mount.read_only && !makeTreeReadOnly(tree.get(), "") ? Fd() : std::move(tree);
}

// `mode` has the type of the last name, if that must be created.
Fd openMountTarget(const SandboxMount& mount, mode_t mode) {
  Fd at(::open(mount.base.c_str(), O_PATH | O_CLOEXEC));
  for (const std::string& name : mount.below) {
    if (!at) break;
    const mode_t own = &name == &mount.below.back() ? mode : S_IFDIR | 0755;
    // It may exist, and the next call reports any other failure.
    if (S_ISDIR(own))
      ::mkdirat(at.get(), name.c_str(), own & 07777);
    else
      ::mknodat(at.get(), name.c_str(), own, 0);
    at = Fd(::openat(at.get(), name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (struct stat info{}; at && ::fstat(at.get(), &info) == 0 && S_ISLNK(info.st_mode)) {
      at.reset();
      errno = ELOOP;
    }
  }
  return at;
}

bool attachMount(const SandboxPlan& plan, const SandboxMount& mount, const Fd& source) {
  using enum SandboxMount::Kind;
  if (mount.kind == kDirectory) return static_cast<bool>(openMountTarget(mount, S_IFDIR | 01777));
  if (mount.kind == kCover)
    return ::mount("tmpfs", mount.base.c_str(), "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC,
                   "mode=755,size=1m") == 0;
  struct stat info{};
  if (::fstat(source.get(), &info) != 0) return false;
  const Fd target = openMountTarget(mount, S_ISDIR(info.st_mode) ? S_IFDIR | 0755 : S_IFREG | 0644);
  if (!target) return false;
  if (needsClone(plan, mount))
    return ::syscall(kMoveMountCall, source.get(), "", target.get(), "", kBetweenDescriptors) == 0;
  return ::mount(pathOfDescriptor(source).data(), pathOfDescriptor(target).data(), nullptr,
                 MS_BIND | MS_REC, nullptr) == 0;
}

// Linux refuses the word "invisible" before 5.8, where the option would change the host's /proc.
bool hideOtherProcesses() {
  return ::mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, "hidepid=invisible") ==
         0;
}

std::string whyNoSandbox(bool is_strict) {
  if (::geteuid() != 0) return "its shim does not run as root";
  const SandboxPlan plan{.is_strict = is_strict};
  const SharedNumber reported = makeSharedNumber();
  succeedsInChild([&] {
    *reported = EPERM;  // A filter of the host may kill the child.
    const bool has_failed = enterSandbox(plan) || (is_strict && !installCallFilter());
    *reported = has_failed ? static_cast<uint64_t>(errno) : 0;
    return true;
  });
  // A host that is only short of processes gets the sandbox, and each start reports what fails.
  const auto error = static_cast<int>(*reported);
  if (error == 0 || error == ENOMEM) return "";
  if (is_strict && (error == ENOSYS || error == EINVAL))
    return "that needs Linux 5.12, with seccomp";
  return fmt::format("the host forbids {} ({})",
                     is_strict ? "the mounts or the seccomp filter" : "mount namespaces",
                     std::strerror(error));
}

}  // namespace

std::optional<const char*> enterSandbox(const SandboxPlan& plan) {
  // Otherwise the new mounts would appear on the host too.
  if (::unshare(CLONE_NEWNS) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0)
    return "a mount namespace";
  // All sources are opened first, because a mount may hide a later one.
  std::array<Fd, SandboxPlan::kMostMounts> sources;
  const auto is_fatal = [](const SandboxMount& mount) {
    return !mount.is_optional || (errno != ENOENT && errno != ENOTDIR);
  };
  for (const auto& [mount, source] : std::views::zip(plan.mounts, sources)) {
    if (mount.kind != SandboxMount::Kind::kBind) continue;
    source = openMountSource(plan, mount);
    if (!source && is_fatal(mount)) return mount.source.c_str();
  }
  if (plan.is_strict && !makeTreeReadOnly(AT_FDCWD, "/")) return "read-only mounts";
  if (!hideOtherProcesses() && plan.is_strict) return "/proc";
  const mode_t mask = ::umask(0);
  for (const auto& [mount, source] : std::views::zip(plan.mounts, sources)) {
    if (mount.kind == SandboxMount::Kind::kBind && !source) continue;
    if (!attachMount(plan, mount, source) && is_fatal(mount))
      return mount.below.empty() ? mount.base.c_str() : mount.below.back().c_str();
  }
  ::umask(mask);
  return std::nullopt;
}

const SandboxProblems& sandboxProblems() {
  static const SandboxProblems kFound = [] {
    const std::string strict = whyNoSandbox(true);
    const std::string basic = strict.empty() ? "" : whyNoSandbox(false);
    return SandboxProblems{basic, basic.empty() ? strict : basic};
  }();
  return kFound;
}

}  // namespace cctl::shim
