#include "shim/install/host_address.h"

#include <algorithm>

#include "shim/install/identity.h"
#include "shim/os/addresses.h"

namespace cctl::shim {

std::string chooseHostAddress(const std::string& root, const std::string& reached) {
  const auto is_ipv6 = [](const std::string& one) { return one.find(':') != std::string::npos; };
  std::string recorded = loadIdentity(root).value_or(Identity()).advertise;
  if (is_ipv6(recorded) == is_ipv6(reached)) return reached;
  if (std::ranges::count(localAddresses(), recorded) > 0) return recorded;
  return is_ipv6(reached) ? ipv4Beside(reached).value_or(reached) : reached;
}

}  // namespace cctl::shim
