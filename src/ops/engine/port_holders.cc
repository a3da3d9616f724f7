#include "ops/engine/port_holders.h"

#include <algorithm>

#include "model/config/chosen_ports.h"
#include "model/config/master_service.h"
#include "ops/core/probe.h"
#include "ops/core/snapshot.h"
#include "ops/fleet/other_cluster.h"
#include "protocol/diagnostics.h"
#include "protocol/links.h"

namespace cctl::ops {
namespace {

// An older generation that was given up has none any more. Only the holder's manifest tells the
// protocol; without one, the port counts as taken for both.
bool hasPort(const Inventory& inventory, const protocol::InstanceStatus& status, const Port& port) {
  const bool counts = status.current || status.wanted || status.pid != 0;
  const Manifest* manifest = inventory.findService(ServiceName(status.service));
  return counts && std::any_of(status.ports.begin(), status.ports.end(), [&](const auto& one) {
           const Port* declared = manifest != nullptr ? manifest->findPort(one.first) : nullptr;
           const bool same_protocol = declared == nullptr || declared->udp == port.udp;
           return one.second == *port.fixed && same_protocol;
         });
}

// How the port comes free.
std::string wayOut(Operation& operation, const HostName& host, int port,
                   const protocol::InstanceStatus& holder) {
  const ServiceName service(holder.service);
  const auto desired = readDesired(operation.registers, service);
  if (desired && desired->isRetired())
    return fmt::format("left over since it was retired: 'clusterctl retire {}' removes it",
                       service);
  const Inventory& inventory = operation.inventory();
  if (isMasterService(inventory, service))
    return "which is an installed master: choose another port, or change `serve.listen`";
  const Manifest* manifest = inventory.findService(service);
  if (manifest == nullptr) return "which left the inventory: 'clusterctl apply' removes it first";
  const std::vector<HostName> hosts = eligibleHosts(inventory, *manifest);
  if (std::find(hosts.begin(), hosts.end(), host) == hosts.end())
    return "which is not to run there any more: 'clusterctl apply' removes it first";
  // As the manifest has the port of that name now; one that was chosen from the pool stays.
  const bool is_of_pool = inventory.ports.contains(static_cast<uint16_t>(port));
  const bool is_to_move =
      std::none_of(manifest->ports.begin(), manifest->ports.end(), [&](const Port& one) {
        const auto has = holder.ports.find(one.name);
        return one.isAuto() ? is_of_pool && has != holder.ports.end() && has->second == port
                            : *one.fixed == port;
      });
  if (!is_to_move) return "too: give one of them another port, or place them on different hosts";
  if (!holder.wanted)
    return fmt::format(
        "which is stopped and keeps it: 'clusterctl start {}', then 'clusterctl apply' gives it "
        "its new one",
        holder.service);
  return "which is to have another one: 'clusterctl apply' brings it to that first";
}

// Who is none of ours. A shim that cannot say is not in the way: the start will tell.
Result<void> checkNoStranger(const HostPool& hosts, HostConnection& host, const InstanceId& id,
                             const protocol::PortsRequest& request) {
  if (request.ports.empty() && request.udp.empty()) return {};
  const auto reply = host.shim->call<protocol::PortsReply>(request, Deadline::in(kRequestTimeout));
  if (!reply || reply->taken.empty()) return {};
  const int port = reply->taken.front();
  if (port < 1024 && host.hello.uid != 0)
    return fail(Code::kBadInput,
                "{} is to have port {} on {}, and only root can listen below 1024: choose another "
                "port, or have the shim run as root (become: sudo)",
                id, port, host.name);
  const bool is_udp = std::ranges::count(request.udp, port) != 0;
  const auto listener = is_udp ? std::nullopt : findListener(hosts, host, port);
  return fail(Code::kBadInput, "{} is to have port {} on {}, and {}", id, port, host.name,
              describeListener(hosts.inventory(), listener.value_or(PortListener()), port, is_udp));
}

bool choosesLinkPort(const Manifest& manifest) {
  return std::ranges::any_of(manifest.links, [&](const ServiceLink& link) {
    return manifest.hostPortOf(link).has_value();
  });
}

// Empty if the shim cannot say, and in a cluster where no link has a chosen port.
std::vector<protocol::LinkStatus> linksOnHost(Operation& operation, const Manifest& manifest,
                                              HostConnection& host) {
  if (!choosesLinkPort(manifest) &&
      std::ranges::none_of(operation.inventory().services,
                           [](const auto& one) { return choosesLinkPort(one.second); }))
    return {};
  return host.shim
      ->call<protocol::LinksReply>(protocol::LinksRequest{}, Deadline::in(kRequestTimeout),
                                   operation.cancel)
      .value_or(protocol::LinksReply{})
      .links;
}

// A link of the host that has `port`, and cannot share it with the manifest's service; or null.
const protocol::LinkStatus* findLinkInTheWay(const Inventory& inventory, const Manifest& manifest,
                                             uint16_t port,
                                             const std::vector<protocol::LinkStatus>& links) {
  for (const protocol::LinkStatus& link : links) {
    if (link.local_port != port) continue;
    const ServiceName holder(link.service);
    const bool can_share =
        holder == manifest.service || shareLinkPort(inventory, holder, manifest.service, port);
    if (!can_share || findLinkAt(manifest, port) == nullptr) return &link;
  }
  return nullptr;
}

}  // namespace

Result<TakenPorts> findTakenPorts(Operation& operation, const Manifest& manifest,
                                  const Plan& plan) {
  TakenPorts taken;
  std::map<HostName, InstanceId> starts;  // the first on each host speaks for all
  for (const Placed& one : itemsOf<StartStep>(plan)) starts.emplace(one.host, one.instance);
  std::vector<Port> ports = manifest.ports;
  std::erase_if(ports, [](const Port& port) { return port.isAuto(); });
  for (const ServiceLink& link : manifest.links)
    if (const auto port = manifest.hostPortOf(link)) ports.push_back({link.name, port});
  if (ports.empty()) return {};
  for (const auto& [name, id] : starts) {
    CCTL_TRY(HostConnection * host, operation.fleet.await(name));
    CCTL_TRY(const HostReport report, probeHostStatus(*host, "", operation.cancel));
    const std::vector<protocol::LinkStatus> links = linksOnHost(operation, manifest, *host);
    protocol::PortsRequest ours_have_not;
    for (const Port& declared : ports) {
      const int port = *declared.fixed;
      const auto holder = std::find_if(report.instances.begin(), report.instances.end(),
                                       [&](const protocol::InstanceStatus& one) {
                                         return hasPort(operation.inventory(), one, declared);
                                       });
      if (!declared.udp && std::ranges::count(links, port, &protocol::LinkStatus::local_port) > 0) {
        if (const auto* link =
                findLinkInTheWay(operation.inventory(), manifest, *declared.fixed, links))
          taken[{name, port}] = {
              Code::kBadInput,
              fmt::format("{} is to have port {} on {}, and the link {}.{} has it: choose another "
                          "port or host, or first apply another `local_port` for that link",
                          id, port, name, link->service, link->name)};
      } else if (holder == report.instances.end()) {
        (declared.udp ? ours_have_not.udp : ours_have_not.ports).push_back(port);
      } else if (holder->service != manifest.service.str()) {
        taken[{name, port}] = {
            Code::kBadInput,
            fmt::format("{} is to have port {} on {}, and {}/{} has it, {}", id, port, name,
                        holder->service, holder->index, wayOut(operation, name, port, *holder))};
      }
    }
    // No service can give such a port up, so its number does not matter.
    if (const Result<void> free = checkNoStranger(operation.fleet, *host, id, ours_have_not); !free)
      taken[{name, 0}] = free.error();
  }
  return taken;
}

}  // namespace cctl::ops
