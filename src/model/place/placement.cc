#include "model/place/placement.h"

#include <tuple>

namespace cctl {

std::string labelOf(const Inventory& inventory, const HostName& host, const std::string& label) {
  const Host* found = inventory.findHost(host);
  if (label.empty() || found == nullptr) return {};
  const auto value = found->labels.find(label);
  return value == found->labels.end() ? std::string() : value->second;
}

SpreadValues spreadValuesOf(const Inventory& inventory, const Manifest& manifest,
                            const Placement& placement) {
  SpreadValues values;
  if (manifest.place.spread.empty()) return values;
  for (const Placed& one : placement)
    values[one.host] = labelOf(inventory, one.host, manifest.place.spread);
  return values;
}

std::vector<HostName> eligibleHosts(const Inventory& inventory, const Manifest& manifest) {
  const Manifest* owner = inventory.findService(manifest.data_of);
  const Place& place = (owner != nullptr ? *owner : manifest).place;
  if (place.group.empty()) return place.hosts;
  if (place.group == "all") return inventory.host_order;
  const auto group = inventory.groups.find(place.group);
  return group == inventory.groups.end() ? std::vector<HostName>() : group->second;
}

int instanceCount(const Inventory& inventory, const Manifest& manifest) {
  const Place& place = manifest.place;
  if (place.count) return *place.count;
  return static_cast<int>(eligibleHosts(inventory, manifest).size()) * place.per_host;
}

std::vector<std::string> checkFixedPorts(const Inventory& inventory,
                                         const std::vector<Placed>& placed) {
  std::map<std::tuple<HostName, uint16_t, bool>, InstanceId> holders;
  std::vector<std::string> clashes;
  for (const Placed& one : placed) {
    const Manifest* manifest = inventory.findService(one.instance.service);
    if (manifest == nullptr) continue;
    for (const Port& port : manifest->ports) {
      if (port.isAuto()) continue;
      const auto [holder, fresh] =
          holders.emplace(std::tuple{one.host, *port.fixed, port.udp}, one.instance);
      if (fresh) continue;
      clashes.push_back(
          fmt::format("{}: {} and {} both want port {}; make one of them auto, or "
                      "place them on different hosts",
                      one.host, holder->second, one.instance, *port.fixed));
    }
  }
  return clashes;
}

}  // namespace cctl
