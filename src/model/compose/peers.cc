#include "model/compose/peers.h"

#include <algorithm>
#include <set>

#include "model/compose/read_project.h"

namespace cctl::compose {
namespace {

bool awaitsHealthOf(const Services& services, const std::string& waiter, const std::string& name) {
  return std::ranges::any_of(services, [&](const auto& one) {
    const auto needed = one.second.depends_on.find(name);
    return needed != one.second.depends_on.end() && needed->second.must_be_healthy &&
           (one.first == waiter || dependsOn(services, waiter, one.first));
  });
}

}  // namespace

std::optional<PeerUse> findPeer(const Service& service, const Services& services,
                                const Network& network) {
  std::set<std::string> seen{service.name};
  for (Words open{service.name}; !open.empty();) {
    const std::string client = std::move(open.back());
    open.pop_back();
    for (const auto& [name, other] : services) {
      if (!network.uses(client, name) || awaitsHealthOf(services, name, client) ||
          awaitsHealthOf(services, client, name) || awaitsHealthOf(services, name, service.name) ||
          !seen.insert(name).second)
        continue;
      if (std::string port = network.portUsedBy(name, service.name); !port.empty())
        return PeerUse{name, std::move(port)};
      open.push_back(name);
    }
  }
  return std::nullopt;
}

}  // namespace cctl::compose
