#include "shim/data/own_account.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "model/core/auto_account.h"
#include "model/core/host_paths.h"
#include "shim/data/accounts.h"
#include "shim/launch/command.h"

namespace cctl::shim {
namespace {

constexpr Millis kUseraddTimeout{10'000};
constexpr int kDeepestOwnedDir = 256;

struct OwnerChange {
  struct stat from;
  const User& to;
};

// The previous owner may still run, so every entry is inspected and changed through one descriptor.
Result<void> changeOwners(const Fd& dir, const std::string& path, const OwnerChange& change,
                          int depth) {
  if (depth > kDeepestOwnedDir) return fail(Code::kRefused, "{} is nested too deeply", path);
  CCTL_TRY(const auto names, listDir(fmt::format("/proc/self/fd/{}/.", dir.get())));
  for (const std::string& name : names) {
    const std::string child = paths::join(path, name);
    const Fd entry(::openat(dir.get(), name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    struct stat info {};
    if (!entry || ::fstat(entry.get(), &info) != 0) return failErrno(errno, child);
    if (S_ISDIR(info.st_mode)) CCTL_CHECK(changeOwners(entry, child, change, depth + 1));
    const gid_t group = info.st_gid == change.from.st_gid ? change.to.gid : info.st_gid;
    if (info.st_uid == change.from.st_uid &&
        ::fchownat(entry.get(), "", change.to.uid, group, AT_EMPTY_PATH) != 0)
      return failErrno(errno, child);
  }
  return {};
}

}  // namespace

Result<void> ensureAutoAccount(const std::string& name) {
  if (!isAutoAccount(name) || findUser(name)) return {};
  if (::geteuid() != 0)
    return fail(
        Code::kRefused,
        "`user: auto` needs a shim that runs as root: bootstrap the host with `become: sudo`");
  const bool has_group = loadHostAccounts().groups.numberOf(name, 0) != 0;  // as after userdel
  const CommandResult result =
      runTool({"useradd", "--system", has_group ? "--gid=" + name : "--user-group",
               "--no-create-home", "--home-dir=/nonexistent", "--shell=/usr/sbin/nologin",
               "--comment=clusterctl service", name},
              kUseraddTimeout);
  if (result.succeeded()) return {};
  return fail(Code::kFailed, "useradd cannot create the account {} ({}) {}", name,
              result.describe(), fmt::join(result.exit.last_lines, "; "));
}

Result<void> passFilesOn(const std::string& dir, const User& user) {
  const Fd top(::open(dir.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  OwnerChange change{{}, user};
  if (!top || ::fstat(top.get(), &change.from) != 0 || change.from.st_uid == user.uid) return {};
  if (!isAutoAccount(user.name) &&
      !isAutoAccount(loadHostAccounts().users.nameOf(change.from.st_uid)))
    return {};
  return changeOwners(top, dir, change, 0);
}

}  // namespace cctl::shim
