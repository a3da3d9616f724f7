// Chooses the address that clients use for a host when the inventory does not give one.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

namespace cctl::ops {

inline bool isLoopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1" || address.starts_with("::ffff:127.");
}

struct HostAddresses {
  std::string recorded;            // by bootstrap
  std::vector<std::string> local;  // the host's non-loopback addresses now; empty: unknown
  bool is_this_machine = false;    // so a loopback address is what the operator means

  // Whether the recorded address is still good. If not, ask the host which address SSH reached.
  bool recordedHolds() const {
    if (local.empty() || (is_this_machine && isLoopback(recorded))) return true;
    return std::find(local.begin(), local.end(), recorded) != local.end();
  }

  // A session that arrives on loopback came through a tunnel and says nothing about the network.
  std::string replacement(const std::string& of_session) const {
    const bool usable = !of_session.empty() && (is_this_machine || !isLoopback(of_session));
    const auto is_ipv4 = [](const std::string& one) { return one.contains('.'); };
    // Its programs may listen only on IPv4.
    if (is_ipv4(recorded) && !is_ipv4(of_session) && is_ipv4(local.front())) return local.front();
    return usable ? of_session : local.front();
  }
};

}  // namespace cctl::ops
