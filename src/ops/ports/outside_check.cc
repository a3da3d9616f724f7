#include "ops/ports/outside_check.h"

#include <fmt/ranges.h>
#include <sys/socket.h>

#include <algorithm>

#include "model/render/links.h"
#include "ops/core/operation.h"
#include "ops/ports/exposure.h"
#include "ops/ports/firewall_advice.h"
#include "transport/shell_quote.h"
#include "transport/tcp_connect.h"

namespace cctl::ops {
namespace {

constexpr Millis kVisitPatience{3'000};
// The host's port follows that of a container's program within this time.
constexpr Millis kPortFollowsWithin{600};

bool isVisitorPort(const Inventory& inventory, const Manifest& manifest, const Port& port) {
  return !port.udp && (inventory.isIngress(manifest.service) ? port.socket && port.fixed
                                                             : isOnAllAddresses(manifest, port));
}

// The services by port.
std::map<int, std::string> visitorPortsOf(const Inventory& inventory,
                                          const std::vector<protocol::InstanceStatus>& instances) {
  std::map<int, std::string> ports;
  for (const protocol::InstanceStatus& one : instances) {
    const Manifest* manifest = inventory.findService(ServiceName(one.service));
    if (manifest == nullptr || one.state != protocol::InstanceState::kReady) continue;
    for (const Port& port : manifest->ports)
      if (isVisitorPort(inventory, *manifest, port) && one.ports.contains(port.name))
        ports.emplace(one.ports.at(port.name), one.service);
  }
  return ports;
}

// Why this machine cannot test the host's ports as a visitor would. Empty if it can.
std::string_view whyNoVisitor(const Inventory& inventory, const ssh::LinkInfo& link) {
  if (!inventory.bundle.empty()) return "an installed master is inside the cluster";
  if (!link.direct) return "the host is behind a jump host or a proxy";
  if (link.address == "localhost" || link.address == "::1" || link.address.starts_with("127."))
    return "SSH reaches the host at a loopback address";
  return "";
}

std::vector<int> portsClosedToUs(HostPool& fleet, const std::string& address,
                                 const std::vector<int>& ports, const CancelToken* cancel) {
  const auto visits = doForEach(fleet, ports, [&](int port) -> Result<void> {
    const auto visit = [&] {
      return ssh::connectTcp(address, port, AF_UNSPEC, Deadline::in(kVisitPatience), cancel);
    };
    if (visit() || !fleet.runtime().sleep(kPortFollowsWithin, cancel)) return {};
    CCTL_CHECK(visit());
    return {};
  });
  std::vector<int> closed;
  for (size_t i = 0; i < ports.size(); ++i)
    if (!visits[i]) closed.push_back(ports[i]);
  return closed;
}

// Returns the host's firewall rules. It uses sudo only on a host whose shim runs as root.
std::string listFirewall(HostConnection& host, const CancelToken* cancel) {
  if (host.hello.uid != 0) return "";
  ssh::ExecRequest request;
  request.command = ssh::shScript(
      host.linkInfo().user == "root" ? R"(sh -c "$1")" : R"(sudo -n sh -c "$1")", {kListFirewall});
  const auto result = host.exec(request, host.linkInfo().sessionDeadline(kRequestTimeout), cancel);
  return result && result->exit_status == 0 ? result->out : "";
}

}  // namespace

bool hasVisitorPorts(const Inventory& inventory, const Manifest& manifest) {
  return std::ranges::any_of(
      manifest.ports, [&](const Port& port) { return isVisitorPort(inventory, manifest, port); });
}

bool isBehindFirewall(const Inventory& inventory, HostConnection& host, int port,
                      const CancelToken* cancel) {
  if (!host.link || !whyNoVisitor(inventory, host.linkInfo()).empty()) return false;
  const Deadline silent = Deadline::in(kVisitPatience / 2);
  return !ssh::connectTcp(host.linkInfo().address, port, AF_UNSPEC, Deadline::in(kVisitPatience),
                          cancel) &&
         silent.passed();
}

std::vector<std::string> checkFromOutside(HostPool& fleet, HostConnection& host,
                                          const std::vector<protocol::InstanceStatus>& instances,
                                          const CancelToken* cancel) {
  const std::map<int, std::string> services = visitorPortsOf(fleet.inventory(), instances);
  if (services.empty() || !host.link) return {};
  std::vector<int> ports;
  for (const auto& [port, service] : services) ports.push_back(port);
  const ssh::LinkInfo link = host.linkInfo();
  if (const std::string_view why = whyNoVisitor(fleet.inventory(), link); !why.empty()) {
    fleet.events().step(host.name.str(),
                        fmt::format("cannot tell whether visitors reach port {}, because {}",
                                    fmt::join(ports, " or "), why));
    return {};
  }
  const std::vector<int> closed = portsClosedToUs(fleet, link.address, ports, cancel);
  if (closed.empty()) return {};
  // Try the port from the host itself too. If the program has not opened it, the network is not at
  // fault, unless a firewall rule closes it on loopback as well.
  const auto inside = host.shim->call<protocol::ReachReply>(
      protocol::ReachRequest{kLinkHost, closed}, Deadline::in(kRequestTimeout), cancel);
  if (!inside) return {};
  const std::string firewall = listFirewall(host, cancel);
  std::vector<std::string> texts;
  for (const int port : closed) {
    const bool listens = std::ranges::count(inside->answering, port) > 0;
    const std::string advice = adviseOnFirewall(firewall, port);
    if (!listens && advice.empty()) continue;
    texts.push_back(
        fmt::format("{} {} port {}, but this machine cannot reach that at {}{}", services.at(port),
                    listens ? "listens on" : "publishes", port, link.address,
                    advice.empty() ? "; check the firewalls of the provider and of the host"
                                   : ", because the host's firewall closes it; " + advice));
  }
  return texts;
}

}  // namespace cctl::ops
