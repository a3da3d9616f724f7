#include "shim/install/boot_check.h"

#include <unistd.h>

#include "shim/install/boot_hook.h"
#include "shim/os/users.h"

namespace cctl::shim {

std::string bootHookProblem(const std::string& root, const Identity& identity) {
  const bool is_root = ::geteuid() == 0;
  // Without a /proc to scan, findBootHook() assumes that cron runs.
  if (identity.boot_hook) return is_root ? findBootHook(root, identity.cluster, "").reason : "";
  if (is_root) return "bootstrap could not install a systemd unit or a file in /etc/cron.d";
  return fmt::format(
      "bootstrap could not add a crontab entry for {}: cron is not installed, or cron.allow or "
      "cron.deny excludes this user",
      thisUser().name);
}

}  // namespace cctl::shim
