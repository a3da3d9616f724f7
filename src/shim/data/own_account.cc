#include "shim/data/own_account.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include "model/core/auto_account.h"
#include "shim/data/accounts.h"
#include "shim/launch/command.h"
#include "shim/os/users.h"

namespace cctl::shim {
namespace {

constexpr Millis kUseraddTimeout{10'000};

}  // namespace

Result<void> ensureAutoAccount(const std::string& name, uint32_t uid) {
  if (!isAutoAccount(name) || findUser(name)) return {};
  if (::geteuid() != 0)
    return fail(
        Code::kRefused,
        "`user: auto` needs a shim that runs as root: bootstrap the host with `become: sudo`");
  const bool has_group = loadHostAccounts().groups.numberOf(name, 0) != 0;  // as after userdel
  std::vector<std::string> argv{"useradd",
                                "--system",
                                has_group ? "--gid=" + name : "--user-group",
                                "--no-create-home",
                                "--home-dir=/nonexistent",
                                "--shell=/usr/sbin/nologin",
                                "--comment=clusterctl service",
                                name};
  if (uid != 0) argv.insert(argv.begin() + 1, fmt::format("--uid={}", uid));
  const CommandResult result = runTool(std::move(argv), kUseraddTimeout);
  if (result.succeeded()) return {};
  return fail(Code::kFailed, "useradd cannot create the account {} ({}) {}", name,
              result.describe(), fmt::join(result.exit.last_lines, "; "));
}

}  // namespace cctl::shim
