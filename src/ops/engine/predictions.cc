#include "ops/engine/predictions.h"

#include <algorithm>

#include "ops/plan/degraded_warning.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/renderings.h"

namespace cctl::ops {
namespace {

// `starts` is the number of the service's new processes. The graph of dependencies has no cycles.
Result<void> predictFor(Operation& operation, const ServiceName& service,
                        const EndpointStages& stages, size_t starts,
                        std::vector<DependantChange>& all,
                        const std::set<InstanceId>& stopped_first) {
  if (stages.empty()) return {};
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  for (const ServiceName& name : directDependants(*services, service)) {
    const Manifest& manifest = services->at(name);
    const OnChange action = actionFor(manifest, service);
    CCTL_TRY(const Snapshot snapshot, observeService(operation, name));
    const Placement placement = followersOf(snapshot);
    CCTL_TRY(const auto counts, countChanges(operation, manifest, placement, service, stages));
    const BatchRule rule{.grows = mayGrowBatches(manifest, operation.inventory().templates)};
    DependantChange running{
        name, action, batchSize(snapshot, manifest, rule, action), {}, rule.beginsWithOne()};
    DependantChange stopped{name, OnChange::kNone, running.batch, {}};
    for (size_t i = 0; i < counts.size(); ++i) {
      const InstanceId& id = placement[i].instance;
      const bool is_stopped = stopped_first.contains(id) || staysStopped(snapshot, placement[i]);
      if (!counts[i])
        operation.events.warning(
            id.text(), fmt::format("depends on {}, and what follows for it cannot be seen now: {}",
                                   service, counts[i].error().message));
      else if (*counts[i] > 0)
        (is_stopped ? stopped : running).instances[id] = *counts[i];
    }
    if (action == OnChange::kRestart)
      for (const auto& [id, count] : running.instances)
        running.most_restarts += std::max(count, starts);
    if (!running.instances.empty()) addForeseen({running}, all);
    if (action == OnChange::kRestart)
      CCTL_CHECK(predictFor(operation, name, stagesOfRestart(snapshot, running),
                            running.most_restarts, all, stopped_first));
    if (!stopped.instances.empty()) addForeseen({stopped}, all);
  }
  return {};
}

}  // namespace

Result<void> predictDependents(Operation& operation, const Planned& planned,
                               std::vector<DependantChange>& all,
                               const std::set<InstanceId>& stopped_first) {
  return predictFor(operation, planned.intent.service(), predictEndpoints(planned),
                    itemsOf<StartStep>(planned.plan).size(), all, stopped_first);
}

Result<void> predictDowntime(Operation& operation, const Planned& planned, Downtime& all) {
  if (!hasDowntime(planned)) return {};
  const ServiceName& service = planned.intent.service();
  std::vector<ServiceName>& dependents = all[service] = {};
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  for (const ServiceName& name : directDependants(*services, service)) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, name));
    if (!desired.placement.empty()) dependents.push_back(name);
  }
  return {};
}

Result<void> checkPortsKept(Operation& operation, const Planned& planned) {
  const Manifest& next = planned.intent.manifest();
  std::vector<Endpoint> then = planned.snapshot.published;
  std::set<std::string> lost;
  for (Endpoint& endpoint : then) {
    for (const auto& [name, number] : endpoint.ports)
      if (next.findPort(name) == nullptr) lost.insert(name);
    for (const std::string& name : lost) endpoint.ports.erase(name);
    for (const Port& port : next.ports)
      endpoint.ports.try_emplace(port.name, port.fixed.value_or(0));
  }
  if (lost.empty()) return {};
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  for (const ServiceName& name : directDependants(*services, next.service)) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, name));
    const Placement placement = placementOf(name, desired);
    CCTL_TRY(const auto today, countChanges(operation, services->at(name), placement, next.service,
                                            {planned.snapshot.published}));
    CCTL_TRY(const auto after,
             countChanges(operation, services->at(name), placement, next.service, {then}));
    for (size_t i = 0; i < placement.size(); ++i)
      if (today[i] && !after[i] && after[i].error().code == Code::kBadInput)
        return fail(Error{
            Code::kBadInput,
            fmt::format(
                "nothing was changed: {0} {1} has no port {2}, and {3} uses it as it is deployed "
                "({4})\n  Keep that port beside the new one, bring {3} to the new one, and remove "
                "it then; to go back, roll {3} back first",
                next.service, planned.intent.setting.version, fmt::join(lost, ", "), name,
                after[i].error().message),
            Cause::kPortInUse});
  }
  return {};
}

}  // namespace cctl::ops
