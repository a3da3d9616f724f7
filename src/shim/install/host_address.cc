#include "shim/install/host_address.h"

#include <algorithm>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/install/identity.h"
#include "shim/os/addresses.h"

namespace cctl::shim {

Result<std::string> chooseHostAddress(const std::string& root, const std::string& reached) {
  const auto is_ipv6 = [](const std::string& one) { return one.contains(':'); };
  std::string recorded = loadIdentity(root).value_or(Identity()).advertise;
  if (is_ipv6(recorded) == is_ipv6(reached)) return reached;
  if (std::ranges::count(localAddresses(), recorded) > 0) return recorded;
  const auto ipv4 = is_ipv6(reached) ? ipv4Beside(reached) : std::nullopt;
  if (ipv4 && !exists(paths::clusterFile(root)))
    CCTL_CHECK(replaceFile(paths::ipv4ChoiceFile(root), "", 0644));
  return ipv4.value_or(reached);
}

bool hasChosenIpv4(const std::string& root) { return exists(paths::ipv4ChoiceFile(root)); }

}  // namespace cctl::shim
