#include "ops/change/decide_tasks.h"

#include "ops/change/decide_ports.h"

namespace cctl::ops {
namespace {

void addToTask(const ServicePlan& plan, Task& task) {
  const Manifest* manifest = plan.planned.manifest;
  task.services.push_back(plan.service);
  task.changes_routes |= !plan.routes.empty();
  // It may give up a route for another service, and its manifest no longer names that host.
  task.runs_alone |= plan.goal != Goal::kRollOut || manifest == nullptr ||
                     !plan.stale_lock.empty() || (!plan.routes.empty() && !plan.deployed.empty());
  if (manifest == nullptr) return;
  task.addStarts(plan.plan);
  for (const Placed& one : plan.planned.placement) task.claimFixedPorts(one.host, *manifest);
  for (const auto& [host, port] : givenUpPorts(plan)) task.claimPort(host, port);
  for (const HttpRoute& route : manifest->routes) task.claims.insert("route " + route.host);
}

}  // namespace

std::vector<Task> tasksOf(const Proposal& proposal) {
  std::vector<Task> tasks;
  for (const std::vector<size_t>& group : proposal.groups) {
    Task& task = tasks.emplace_back();
    for (const size_t index : group) addToTask(proposal.services[index], task);
  }
  return tasks;
}

}  // namespace cctl::ops
