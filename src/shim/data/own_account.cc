#include "shim/data/own_account.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include <cerrno>
#include "base/file.h"
#include "model/core/auto_account.h"
#include "shim/data/accounts.h"
#include "shim/launch/command.h"
#include "shim/os/users.h"

namespace cctl::shim {
namespace {

// useradd waits for about 15 s for the lock of /etc/passwd, and then names it.
constexpr Millis kUseraddTimeout{25'000};
// Exit statuses of useradd(8) and groupadd(8).
constexpr int kIdIsTaken = 4;
constexpr int kCannotUpdateGroups = 10;

// 0 if the ID is taken, or if the host is a container that maps only some IDs.
uint32_t freePreferredId(const std::string& name, const HostAccounts& accounts) {
  const uint32_t id = preferredIdOf(name);
  const bool is_free = accounts.users.nameOf(id).empty() && accounts.groups.nameOf(id).empty();
  return is_free && readFile("/proc/self/uid_map").value_or("").contains(" 4294967295") ? id : 0;
}

CommandResult addAccount(const std::string& name, uint32_t uid, bool has_group) {
  std::vector<std::string> argv{"useradd",
                                "--system",
                                has_group ? "--gid=" + name : "--user-group",
                                "--no-create-home",
                                "--no-log-init",
                                "--home-dir=/nonexistent",
                                "--shell=/usr/sbin/nologin",
                                "--comment=clusterctl service",
                                name};
  if (uid != 0) argv.insert(argv.begin() + 1, fmt::format("--uid={}", uid));
  return runTool(std::move(argv), kUseraddTimeout);
}

}  // namespace

Result<void> ensureAutoAccount(const std::string& name, uint32_t uid) {
  if (!isAutoAccount(name) || findUser(name)) return {};
  if (::geteuid() != 0)
    return fail(
        Code::kRefused,
        "`user: auto` needs a shim that runs as root: bootstrap the host with `become: sudo`");
  if (::access("/etc", W_OK) != 0 && errno == EROFS)
    return fail(Code::kRefused,
                "the account {} cannot be created, because /etc is read-only; write `user` with an "
                "account that exists",
                name);
  const HostAccounts accounts = loadHostAccounts();
  bool has_group = accounts.groups.numberOf(name, 0) != 0;  // as after userdel
  const uint32_t preferred = uid != 0 || has_group ? 0 : freePreferredId(name, accounts);
  CommandResult result;
  if (preferred != 0) {
    result = runTool({"groupadd", "--system", fmt::format("--gid={}", preferred), name},
                     kUseraddTimeout);
    has_group = result.succeeded();
  }
  const bool is_locked = result.timed_out_after || result.exit.exit_status == kCannotUpdateGroups;
  if (!is_locked)
    result = addAccount(name, has_group && preferred != 0 ? preferred : uid, has_group);
  if (preferred != 0 && result.exit.exit_status == kIdIsTaken)  // in a directory service
    result = addAccount(name, 0, has_group);
  if (result.succeeded()) return {};
  return fail(Code::kFailed, "useradd cannot create the account {} ({}) {}{}", name,
              result.describe(), fmt::join(result.exit.last_lines, "; "),
              result.timed_out_after ? "another program may hold the lock of /etc/passwd" : "");
}

}  // namespace cctl::shim
