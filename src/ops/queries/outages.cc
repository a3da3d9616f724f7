#include "ops/queries/outages.h"

#include "ops/advice/remedies.h"
#include "ops/core/lost_instances.h"

namespace cctl::ops {

std::string outageNote(const Inventory& inventory, const ServiceName& service,
                       const Manifest* manifest, const Desired& desired, const HostLoss& loss) {
  const HostName& host = loss.host;
  std::vector<InstanceId> lost;
  for (const Placed& one : findLostInstances(service, desired, {host}))
    lost.push_back(one.instance);
  if (lost.empty())
    return loss.is_certain && desired.left_on.contains(host.str())
               ? fmt::format("{}: moved to other hosts; see 'clusterctl history {}'", service,
                             service)
               : "";
  if (loss.failure != nullptr && loss.is_certain && loss.moves_by_itself)
    return fmt::format("{}: failover has failed, and is being retried: {}", fmt::join(lost, ", "),
                       loss.failure->why);
  if (manifest != nullptr && manifest->failover && loss.is_certain && loss.moves_by_itself)
    return fmt::format("{}: failover is due {} after the last heartbeat", fmt::join(lost, ", "),
                       formatDuration(manifest->failover->after));
  const Remedies steps = forLostHost({.service = service,
                                      .desired = desired,
                                      .inventory = &inventory,
                                      .manifest = manifest,
                                      .lacks_host = true},
                                     host);
  return fmt::format(
      "{}: {}{}", fmt::join(lost, ", "),
      steps.front().aim == Aim::kGiveUpData ? "only if the host is lost for good: " : "",
      remediesText(steps));
}

std::vector<Outage> describeOutages(const Inventory& inventory, const Supervision& supervision,
                                    const std::map<ServiceName, Desired>& services,
                                    const std::set<HostName>& unreachable) {
  const bool moves_by_itself = supervision.has_leader && supervision.failover.paused_by.empty() &&
                               supervision.brake(inventory.hosts.size()).empty();
  std::vector<Outage> outages;
  for (const HostName& host : unreachable) {
    Outage outage{host, std::nullopt, {}};
    if (const auto mark = supervision.down.find(host); mark != supervision.down.end())
      outage.mark = mark->second;
    for (const auto& [service, desired] : services)
      if (std::string note =
              outageNote(inventory, service, inventory.findService(service), desired,
                         {host, outage.mark.has_value(), moves_by_itself,
                          findFailedFailover(supervision.obstacles, service.str(), host.str())});
          !note.empty())
        outage.notes.push_back(std::move(note));
    if (outage.mark || !outage.notes.empty()) outages.push_back(std::move(outage));
  }
  return outages;
}

}  // namespace cctl::ops
