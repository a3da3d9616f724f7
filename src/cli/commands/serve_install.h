// `serve --install` and `--uninstall`, and the steps that an install runs on the masters' hosts.
#pragma once

#include <string>

#include "cli/context.h"
#include "serve/install/installed_master.h"

namespace cctl::cli {

[[nodiscard]] Result<int> runInstallMasters(Context& context, bool skip_unreachable);
[[nodiscard]] Result<int> runUninstallMasters(Context& context, bool skip_unreachable);

[[nodiscard]] Result<int> showMasterKey(Context& context, const serve::InstalledMaster& installed);
[[nodiscard]] Result<int> tryMasterBundle(Context& context, const serve::InstalledMaster& installed,
                                          const std::string& digest);
[[nodiscard]] Result<int> testMasterAlerts(Context& context,
                                           const serve::InstalledMaster& installed,
                                           const std::string& text);

// The rest of `bootstrap`, once the shims are in place: it upgrades the installed masters, and then
// records the cluster's release. `untold` are the hosts whose shims do not know of that release.
[[nodiscard]] Result<void> upgradeCluster(Context& context, const std::vector<HostName>& untold);

}  // namespace cctl::cli
