#include "ops/queries/outages.h"

#include "model/config/master_service.h"
#include "ops/plan/failover_plan.h"

namespace cctl::ops {
namespace {

std::string outageNote(const Inventory& inventory, const Supervision& supervision,
                       const ServiceName& service, const Desired& desired, const HostName& host) {
  std::vector<InstanceId> lost;
  for (const Placed& one : findLostInstances(service, desired, {host}))
    lost.push_back(one.instance);
  const bool is_marked = supervision.down.contains(host);
  if (lost.empty())
    return is_marked && desired.left_on.contains(host.str())
               ? fmt::format("{}: moved to other hosts; see 'clusterctl history {}'", service,
                             service)
               : "";
  if (isMasterService(inventory, service))
    return fmt::format(
        "{}: to replace this master, change serve.hosts and run 'clusterctl serve --install "
        "--skip-unreachable'",
        lost.front());
  const Manifest* manifest = inventory.findService(service);
  const bool is_automatic = manifest != nullptr && manifest->failover && supervision.has_leader &&
                            is_marked && supervision.failover.paused_by.empty() &&
                            supervision.brake(inventory.hosts.size()).empty();
  if (is_automatic)
    return fmt::format("{}: failover is due {} after the last heartbeat", fmt::join(lost, ", "),
                       formatDuration(manifest->failover->after));
  return fmt::format("{}: to move {}, {}", fmt::join(lost, ", "), lost.size() == 1 ? "it" : "them",
                     howToMove(manifest, service, host));
}

}  // namespace

std::vector<Outage> describeOutages(const Inventory& inventory, const Supervision& supervision,
                                    const std::map<ServiceName, Desired>& services,
                                    const std::set<HostName>& unreachable) {
  std::vector<Outage> outages;
  for (const HostName& host : unreachable) {
    Outage outage{host, std::nullopt, {}};
    if (const auto mark = supervision.down.find(host); mark != supervision.down.end())
      outage.mark = mark->second;
    for (const auto& [service, desired] : services)
      if (std::string note = outageNote(inventory, supervision, service, desired, host);
          !note.empty())
        outage.notes.push_back(std::move(note));
    if (outage.mark || !outage.notes.empty()) outages.push_back(std::move(outage));
  }
  return outages;
}

}  // namespace cctl::ops
