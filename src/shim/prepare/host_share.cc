#include "shim/prepare/host_share.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <filesystem>
#include <ranges>

#include "base/file.h"
#include "shim/launch/sandbox_plan.h"
#include "shim/os/core_pattern.h"
#include "shim/os/kept_file.h"
#include "shim/storage/account_dirs.h"
#include "shim/storage/home.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

using protocol::GenerationSpec;

uint64_t halfOfHostsProcesses() {
  uint64_t least = UINT64_MAX;
  static std::array files{KeptProcFile("/proc/sys/kernel/pid_max"),
                          KeptProcFile("/proc/sys/kernel/threads-max")};
  for (KeptProcFile& file : files) {
    file.openIfNeeded();
    std::array<char, 32> text{};
    if (::pread(file.get(), text.data(), text.size(), 0) <= 0) continue;
    uint64_t number = UINT64_MAX;
    std::from_chars(text.data(), text.data() + text.size(), number);
    least = std::min(least, number);
  }
  return least / 2;
}

// A boot empties these directories, so the shim creates a mount's source that lies right in one.
// It creates nothing deeper, where another user could have put a symbolic link on the way.
bool isVolatileSource(const std::string& path) {
  constexpr std::array kVolatileDirs{"/tmp", "/var/tmp", "/dev/shm", "/run"};
  return std::ranges::contains(kVolatileDirs, std::filesystem::path(path).parent_path().string());
}

void makeVolatileSources(const GenerationSpec& spec) {
  for (const HostMount& mount : spec.openings.mounts)
    if (isVolatileSource(mount.host) && ::mkdir(mount.host.c_str(), 0700) == 0)
      ::chmod(mount.host.c_str(), 01777);
}

SandboxFacts observeForSandbox(const std::string& root, const GenerationSpec& spec, uid_t uid) {
  SandboxFacts facts{root, withoutLinks(root), privateDirsOf(root, uid)};
  const CurrentMounts& mounts = currentMounts();
  facts.host_mounts = mounts.revision;
  for (const MountEntry& one : mountsBelow(mounts.table, "/proc"))
    if (std::ranges::none_of(facts.proc_mounts, [&](const std::string& known) {
          return one.point == known || isBelow(one.point, known);
        }))
      facts.proc_mounts.push_back(one.point);
  if (spec.leavesCores()) facts.core_dir = readCorePattern().fixedDir();
  return facts;
}

}  // namespace

std::vector<std::string> findMissingSources(std::vector<std::string> sources) {
  std::erase_if(sources,
                [](const std::string& path) { return isVolatileSource(path) || exists(path); });
  return sources;
}

Result<void> checkMountSources(const GenerationSpec& spec) {
  const std::vector<std::string> missing =
      findMissingSources(spec.openings.mounts | std::views::transform(&HostMount::host) |
                         std::ranges::to<std::vector>());
  if (missing.empty()) return {};
  return fail(Code::kRefused, "{} mounts {}, which this host does not have", spec.service,
              missing.front());
}

Result<void> checkHostCanSandbox(const GenerationSpec& spec) {
  if (spec.sandbox != Sandbox::kStrict || sandboxProblems().strict.empty()) return {};
  return fail(Code::kRefused, "this host cannot give {} `sandbox: strict`: {}", spec.service,
              sandboxProblems().strict);
}

Result<void> addHostShare(const std::string& root, const GenerationSpec& spec, const User& user,
                          Launch& launch) {
  CCTL_CHECK(checkHostCanSandbox(spec));
  if (::geteuid() != 0) return {};
  if (user.uid != 0 && (!spec.limit_nproc || spec.confined))
    launch.most_processes = halfOfHostsProcesses();
  const bool has_sandbox = spec.sandbox != Sandbox::kOff && sandboxProblems().basic.empty();
  if (has_sandbox || spec.has_home) CCTL_CHECK(makePrivateDirs(root, user));
  // A check or a dump may run while a restore fills the directory.
  if (spec.has_home && !spec.env.contains("HOME") && launch.purpose != Purpose::kProbe &&
      launch.purpose != Purpose::kDump)
    makeHome(root, spec, user);
  if (!has_sandbox) return {};
  makeVolatileSources(spec);
  CCTL_TRY(launch.sandbox, planSandbox(spec, observeForSandbox(root, spec, user.uid)));
  return {};
}

}  // namespace cctl::shim
