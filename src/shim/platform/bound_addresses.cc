#include "shim/platform/bound_addresses.h"

#include <sys/socket.h>

#include "model/core/port_scope.h"
#include "protocol/rendered_address.h"
#include "shim/os/netlink.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

// nullopt while it listens on none of its ports. Only TCP over IPv4 counts.
std::optional<std::string> findBoundAddress(const protocol::GenerationSpec& spec) {
  const Result<Fd> table = openSocketTable();
  if (!table) return "";
  const auto count_at = [&](const std::string& ip) {
    const std::set<int> open = listeningPorts(*table, ip).value_or(std::set<int>());
    return std::ranges::count_if(spec.ports,
                                 [&](const auto& port) { return open.contains(port.second); });
  };
  std::string rendered = protocol::renderedAddress(spec);
  if (count_at(rendered) > count_at("0.0.0.0")) return rendered;
  if (count_at("127.0.0.1") > 0) return "";
  return std::nullopt;
}

bool needsBoundAddress(const protocol::GenerationSpec& spec) {
  return !spec.container || spec.container->host_network ||
         std::ranges::any_of(spec.ports, [&](const auto& port) {
           return scopeOfPort(*spec.container, port.first) == PortScope::kPublishedAddress;
         });
}

bool hostLacksAddress(const std::string& ip) {
  const Result<SocketAddress> address = socketAddress(ip, 1);
  if (!address) return false;
  SocketAddress any_port = *address;
  any_port.v4.sin_port = 0;
  const Fd socket(::socket(any_port.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  return ::bind(socket.get(), &any_port.any, sizeof any_port) != 0 && errno == EADDRNOTAVAIL;
}

}  // namespace

void BoundAddresses::operator()(const protocol::GenerationSpec& spec,
                                protocol::InstanceStatus& status) {
  if (status.bound_address.empty() && spec.ports.size() > spec.udp_ports.size()) {
    Seen& seen = seen_[{spec.service, spec.index}];
    const size_t facts_hash = std::hash<std::string>()(spec.facts);
    if (status.state == protocol::InstanceState::kReady &&
        (seen.pid != status.pid || seen.facts_hash != facts_hash))
      if (const std::optional<std::string> found = findBoundAddress(spec))
        seen = {spec.generation, status.pid, facts_hash, *found};
    if (seen.generation == spec.generation && seen.facts_hash == facts_hash)
      status.bound_address = seen.address;
  }
  if (status.pid != 0 && !status.bound_address.empty() && needsBoundAddress(spec) &&
      hostLacksAddress(status.bound_address))
    status.network_problem = fmt::format(
        "it listens on {}, which its host does not have; bring that address back, or set "
        "`advertise` to one of the host's own and run 'clusterctl apply {}'",
        status.bound_address, spec.service);
}

}  // namespace cctl::shim
