#include "ops/ports/dead_address.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/ports/port_hint.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

std::string whyAddressIsDead(Operation& operation, const Manifest& manifest,
                             const Endpoint& endpoint) {
  if (manifest.hasPrivateNetwork() || isOnLoopback(endpoint.address)) return "";
  const protocol::ListenersRequest request{endpoint.instance.service.str(),
                                           endpoint.instance.index,
                                           {endpoint.ports.begin(), endpoint.ports.end()}};
  auto listeners =
      askHost<protocol::ListenersReply>(operation.fleet, endpoint.host, request, operation.cancel)
          .value_or(protocol::ListenersReply())
          .listeners;
  std::erase_if(listeners, [&](const protocol::ProgramListener& one) {
    return std::ranges::none_of(endpoint.ports,
                                [&](const auto& own) { return own.second == one.port; });
  });
  if (listeners.empty()) return "";
  protocol::ReachRequest over_ipv4{"127.0.0.1", {}};
  for (const protocol::ProgramListener& one : listeners) {
    if (isOnLoopback(one.address)) continue;
    if (one.address != "::" || endpoint.address.contains(':')) return "";
    over_ipv4.ports.push_back(one.port);
  }
  if (over_ipv4.ports.empty())
    return fmt::format(
        "it listens only on loopback, and its clients are sent to {}; make it listen on "
        "{{{{host.address}}}} or 0.0.0.0, or write `local: true` in its port",
        endpoint.address);
  // A socket for all IPv6 addresses usually takes IPv4 too, and only a connection shows that.
  const auto reached =
      askHost<protocol::ReachReply>(operation.fleet, endpoint.host, over_ipv4, operation.cancel);
  if (!reached || !reached->answering.empty()) return "";
  return fmt::format(
      "it listens only on IPv6, and its clients are sent to {}; make it listen on "
      "{{{{host.address}}}} or 0.0.0.0",
      endpoint.address);
}

}  // namespace cctl::ops
