#include "ops/change/decide_ports.h"

#include <algorithm>

#include "model/place/occupancy.h"

namespace cctl::ops {
namespace {

PortsOnHosts wantedPorts(const ServicePlan& plan) {
  PortsOnHosts ports;
  if (plan.planned.manifest == nullptr) return ports;  // gone, or never deployed
  for (const FixedPort& port : footprintOf(*plan.planned.manifest).ports)
    for (const Placed& placed : plan.planned.placement) ports.emplace(placed.host, port.number);
  return ports;
}

// By the service that takes a port, and the one that gives it up: "port 8080 on host1".
using HandOvers = std::map<ServiceName, std::map<ServiceName, std::string>>;

HandOvers findHandOvers(const std::vector<ServicePlan>& plans) {
  std::map<std::pair<HostName, int>, ServiceName> given_up;
  for (const ServicePlan& plan : plans)
    for (const auto& port : givenUpPorts(plan)) given_up.emplace(port, plan.service);
  HandOvers all;
  for (const ServicePlan& plan : plans)
    for (const auto& port : wantedPorts(plan))
      if (const auto found = given_up.find(port); found != given_up.end())
        all[plan.service].emplace(found->second,
                                  fmt::format("port {} on {}", port.second, port.first));
  return all;
}

// Each service in `due` waits for another one in it.
Error describePortCycle(const HandOvers& due, ServiceName taker) {
  for (size_t i = 0; i < due.size(); ++i) taker = due.at(taker).begin()->first;
  std::string text;
  for (std::set<ServiceName> named; named.insert(taker).second;) {
    const auto& [giver, port] = *due.at(taker).begin();
    text += fmt::format("{}{} takes {} from {}", text.empty() ? "" : ", ", taker, port, giver);
    taker = giver;
  }
  return {Code::kBadInput,
          fmt::format("fixed ports go round: {}; give one of them a port that is free, apply that, "
                      "and then its own",
                      text)};
}

}  // namespace

PortsOnHosts givenUpPorts(const ServicePlan& plan) {
  std::set<InstanceId> stay(plan.plan.kept.begin(), plan.plan.kept.end());
  stay.insert(plan.plan.held.begin(), plan.plan.held.end());
  PortsOnHosts ports;
  for (const ObservedInstance& one : plan.planned.observed)
    if ((one.running || one.current) && !stay.contains(one.id))
      for (const auto& [name, port] : one.ports) ports.emplace(one.host, port);
  for (const auto& wanted : wantedPorts(plan)) ports.erase(wanted);
  return ports;
}

Result<void> orderByPorts(std::vector<ServicePlan>& plans) {
  HandOvers due = findHandOvers(plans);
  for (auto first = plans.begin(); first != plans.end(); ++first) {
    const auto next = std::find_if(
        first, plans.end(), [&](const ServicePlan& plan) { return !due.contains(plan.service); });
    if (next == plans.end()) return fail(describePortCycle(due, first->service));
    for (auto& [taker, givers] : due) givers.erase(next->service);
    std::erase_if(due, [](const auto& one) { return one.second.empty(); });
    std::rotate(first, next, next + 1);
  }
  return {};
}

}  // namespace cctl::ops
