#include "model/place/occupancy.h"

#include <algorithm>

namespace cctl {

Footprint footprintOf(const Manifest& manifest) {
  const Limits& limits = manifest.limits;
  Footprint footprint{.memory = limits.reserve.value_or(limits.memory.value_or(0)),
                      .cpu = static_cast<uint64_t>(limits.cpu.value_or(0)),
                      .is_promised = limits.reserve.has_value(),
                      .apart = manifest.place.apart};
  for (const Port& port : manifest.ports)
    if (port.fixed) footprint.ports.push_back({*port.fixed, port.udp});
  const bool has_own_port = !footprint.ports.empty();
  for (const ServiceLink& link : manifest.links)
    if (const auto port = manifest.hostPortOf(link)) footprint.ports.push_back({*port});
  footprint.shares_ports = !has_own_port && !footprint.ports.empty();
  return footprint;
}

Footprints footprintsOf(const ServiceMap& services) {
  Footprints footprints;
  for (const auto& [name, manifest] : services) footprints[name] = footprintOf(manifest);
  return footprints;
}

Footprint combined(Footprint one, const Footprint& other) {
  one.memory = std::max(one.memory, other.memory);
  one.cpu = std::max(one.cpu, other.cpu);
  one.shares_ports =
      (one.shares_ports || one.ports.empty()) && (other.shares_ports || other.ports.empty());
  for (const FixedPort& port : other.ports)
    if (std::ranges::count(one.ports, port) == 0) one.ports.push_back(port);
  one.is_promised |= other.is_promised;
  for (const ServiceName& service : other.apart)
    if (!std::ranges::contains(one.apart, service)) one.apart.push_back(service);
  return one;
}

void Reserved::add(const Footprint& footprint, int count) {
  instances += count;
  memory += footprint.memory * static_cast<uint64_t>(count);
  cpu += footprint.cpu * static_cast<uint64_t>(count);
  if (footprint.memory == 0) without_memory_limit += count;
  if (footprint.cpu == 0) without_cpu_limit += count;
  if (footprint.is_promised) promised += count;
}

int OccupiedHost::countOf(const ServiceName& service) const {
  const auto found = instances.find(service);
  return found == instances.end() ? 0 : found->second;
}

Occupancy::Occupancy(const Footprints& footprints, const Placements& placements) {
  for (const auto& [service, footprint] : footprints) {
    services_[service].footprint = footprint;
    for (const ServiceName& other : footprint.apart) services_[other].avoided_by.push_back(service);
  }
  for (const auto& [service, placement] : placements)
    for (const Placed& placed : placement) add(placed);
}

void Occupancy::add(const Placed& placed) {
  Service& service = services_[placed.instance.service];
  if (++service.times_added[placed] > 1) return;
  OccupiedHost& host = hosts_[placed.host];
  host.reserved.add(service.footprint, 1);
  ++host.instances[placed.instance.service];
  for (const FixedPort& port : service.footprint.ports) host.ports.emplace(port, placed.instance);
}

void Occupancy::remove(const Placed& placed) {
  Service& service = services_[placed.instance.service];
  const auto found = service.times_added.find(placed);
  if (found == service.times_added.end() || --found->second > 0) return;
  service.times_added.erase(found);
  OccupiedHost& host = hosts_[placed.host];
  host.reserved.add(service.footprint, -1);
  if (--host.instances[placed.instance.service] == 0) host.instances.erase(placed.instance.service);
  std::erase_if(host.ports, [&](const auto& one) { return one.second == placed.instance; });
}

void Occupancy::move(const Move& move) {
  remove({move.id, move.from});
  add({move.id, move.to});
}

const OccupiedHost& Occupancy::host(const HostName& name) const {
  static const OccupiedHost kEmpty;
  const auto found = hosts_.find(name);
  return found == hosts_.end() ? kEmpty : found->second;
}

const Footprint& Occupancy::footprint(const ServiceName& service) const {
  static const Footprint kNothing;
  const auto found = services_.find(service);
  return found == services_.end() ? kNothing : found->second.footprint;
}

Placement Occupancy::placement(const ServiceName& service) const {
  Placement placement;
  if (const auto found = services_.find(service); found != services_.end())
    for (const auto& [placed, times] : found->second.times_added) placement.push_back(placed);
  return placement;
}

const std::vector<ServiceName>& Occupancy::avoidedBy(const ServiceName& service) const {
  static const std::vector<ServiceName> kNone;
  const auto found = services_.find(service);
  return found == services_.end() ? kNone : found->second.avoided_by;
}

std::vector<ServiceName> Occupancy::services() const {
  std::vector<ServiceName> names;
  for (const auto& [name, service] : services_)
    if (!service.times_added.empty()) names.push_back(name);
  std::ranges::sort(names);
  return names;
}

}  // namespace cctl
