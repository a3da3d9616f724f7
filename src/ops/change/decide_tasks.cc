#include "ops/change/decide_tasks.h"

#include <algorithm>
#include <variant>

#include "ops/change/decide_ports.h"

namespace cctl::ops {
namespace {

// Whether a wave stops all instances that are ready before it starts their successors.
bool hasGap(const ServicePlan& plan) {
  const auto ready = static_cast<size_t>(std::ranges::count_if(
      plan.planned.observed, [](const ObservedInstance& one) { return one.ready && !one.job; }));
  return ready > 0 && std::ranges::any_of(plan.plan.waves, [&](const Wave& wave) {
           size_t stopped = 0;
           for (const Step& step : wave.steps) {
             if (const auto* stop = std::get_if<StopStep>(&step); stop && !stop->were_down)
               stopped += stop->items.size();
             if (std::holds_alternative<StartStep>(step) && stopped >= ready) return true;
           }
           return false;
         });
}

void addToTask(const ServicePlan& plan, Task& task) {
  const Manifest* manifest = plan.planned.manifest;
  task.services.push_back(plan.service);
  task.changes_routes |= !plan.routes.empty();
  // It may give up a route for another service, and its manifest no longer names that host.
  task.runs_alone |= plan.goal != Goal::kRollOut || manifest == nullptr ||
                     !plan.stale_lock.empty() || (!plan.routes.empty() && !plan.deployed.empty());
  if (manifest == nullptr) return;
  task.is_delicate |= manifest->stateful || !plan.hooks.empty() || hasGap(plan);
  task.addStarts(plan.plan);
  for (const Placed& one : plan.planned.placement) task.claimFixedPorts(one.host, *manifest);
  for (const auto& [host, port] : givenUpPorts(plan)) task.claimPort(host, port);
  for (const HttpRoute& route : manifest->routes) task.claims.insert("route " + route.host);
}

}  // namespace

std::vector<Task> tasksOf(const Proposal& proposal) {
  std::vector<Task> tasks;
  bool is_proven = false;  // an earlier task has changed instances
  for (const std::vector<size_t>& group : proposal.groups) {
    Task& task = tasks.emplace_back();
    task.is_delicate = !is_proven;
    for (const size_t index : group) {
      addToTask(proposal.services[index], task);
      is_proven |=
          proposal.services[index].goal == Goal::kRollOut && !proposal.services[index].plan.empty();
    }
  }
  return tasks;
}

}  // namespace cctl::ops
