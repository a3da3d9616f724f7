#include "serve/master/reservations.h"

#include "serve/core/capacity.h"

namespace cctl::serve {
namespace {

// They include those of a rollout that the registry does not show yet.
std::vector<Placed> reportedInstances(const HostView& host) {
  std::vector<Placed> instances;
  for (const protocol::InstanceStatus& status : host.instances)
    if (status.current && status.wanted)
      instances.push_back({{ServiceName(status.service), status.index}, host.name});
  return instances;
}

}  // namespace

void Reservations::reserve(const std::shared_ptr<const ServiceMap>& deployed,
                           const std::set<HostName>& drained,
                           const ops::FailoverSetting::Choose& choose) {
  const std::lock_guard lock(mutex_);
  const std::shared_ptr<const ClusterSnapshot> cluster = model_.snapshot();
  if (cluster->inventory != inventory_ || deployed != deployed_) restart(*cluster, deployed);
  follow(*cluster, drained);
  for (const Move& move : choose(occupancy_))
    if (reserved_.insert({move.id, move.to}).second) occupancy_.add({move.id, move.to});
}

void Reservations::release(const ServiceName& service) {
  const std::lock_guard lock(mutex_);
  std::erase_if(reserved_, [&](const Placed& one) {
    if (one.instance.service == service) occupancy_.remove(one);
    return one.instance.service == service;
  });
}

void Reservations::restart(const ClusterSnapshot& cluster,
                           const std::shared_ptr<const ServiceMap>& deployed) {
  inventory_ = cluster.inventory;
  deployed_ = deployed;
  Footprints footprints = footprintsOf(*deployed);
  footprints.merge(footprintsOf(inventory_->services));  // for those that are not loaded yet
  occupancy_ = Occupancy(footprints, {});
  hosts_.clear();
  services_.clear();
  for (const Placed& one : reserved_) occupancy_.add(one);
}

void Reservations::follow(const ClusterSnapshot& cluster, const std::set<HostName>& drained) {
  for (const auto& [name, host] : cluster.hosts) {
    HostCondition& condition = occupancy_.conditionOf(name);
    condition = conditionOf(*host);
    condition.is_drained = drained.contains(name);
    if (Source& source = hosts_[name]; source.view.lock() != host)
      replace(source, {host, reportedInstances(*host)});
  }
  for (const auto& [name, service] : cluster.services)
    if (Source& source = services_[name]; source.view.lock() != service)
      replace(source, {service, ops::placementOf(name, service->desired)});
  for (auto& [name, source] : services_)
    if (!cluster.services.contains(name)) replace(source, {});
}

void Reservations::replace(Source& source, Source now) {
  if (now.instances != source.instances) {
    for (const Placed& one : now.instances) occupancy_.add(one);
    for (const Placed& one : source.instances) occupancy_.remove(one);
  }
  source = std::move(now);
}

}  // namespace cctl::serve
