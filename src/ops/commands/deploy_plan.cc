#include "ops/commands/deploy_plan.h"

#include <algorithm>

#include "ops/artifacts/stage.h"
#include "ops/commands/deploy_checks.h"
#include "ops/core/difference.h"
#include "ops/core/probe.h"
#include "ops/core/secret_values.h"
#include "ops/engine/deploy_hooks.h"
#include "ops/engine/port_holders.h"
#include "ops/engine/view_checks.h"

namespace cctl::ops {
namespace {

// Renders the config of new instances too, for the plan's diff.
Result<void> observeWith(const Deployment& d, const Scope& scope,
                         const EndpointsByService& endpoints, PlanInput& input) {
  const std::string& digest = d.release.info.digest;
  CCTL_TRY(input.observed, observe(d.operation, scope.hosts, d.inventory, d.manifest, input.version,
                                   digest, endpoints, &scope.context));
  std::set<Placed> present;
  for (const ObservedInstance& one : input.observed)
    if (one.current) present.insert({one.id, one.host});
  for (const Placed& placed : input.placement) {
    if (present.contains(placed)) continue;
    CCTL_TRY(const HostConnection* host, d.operation.fleet.await(placed.host));
    CCTL_TRY(const auto fresh, renderFirst(*host, {&d.inventory,
                                                   &d.manifest,
                                                   placed.instance,
                                                   input.version,
                                                   digest,
                                                   0,
                                                   {},
                                                   &endpoints,
                                                   "",
                                                   &scope.context}));
    input.new_files[placed.instance] = newFilesOf(fresh);
  }
  return {};
}

Result<void> observeInstances(const Deployment& d, const Scope& scope, PlanInput& input) {
  const bool needs_come_first = d.request.needs_come_first;
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(d.operation.registers, d.manifest));
  for (const auto& [needed, list] : endpoints)
    if (list.empty() && !d.isMove() && !needs_come_first)
      d.operation.events.warning(
          d.request.service.str(),
          fmt::format("depends on {0}, of which nothing serves: see 'clusterctl status {0}'",
                      needed));
  EndpointsByService soon = endpoints;
  const std::vector<ServiceName> coming = addComingPorts(d.operation.inventory(), soon);
  Result<void> observed = observeWith(d, scope, needs_come_first ? soon : endpoints, input);
  if (observed || observed.error().code != Code::kBadInput || coming.empty() || needs_come_first)
    return observed;
  return fail(Code::kBadInput,
              "{0}\n  {1} has ports in the inventory that it does not run with yet: 'clusterctl "
              "apply {1}' first",
              observed.error().message, coming.front());
}

// Instances that are no longer wanted, on hosts that are unreachable or have left the inventory.
Result<Placement> findUnseen(const Deployment& d, const Scope& scope,
                             const std::vector<ObservedInstance>& observed) {
  if (d.isMove()) return Placement();
  CCTL_TRY(const ServiceEndpoints now, readEndpoints(d.operation.registers, d.request.service));
  std::map<InstanceId, HostName> known;
  for (const Endpoint& one : now.endpoints) known.insert_or_assign(one.instance, one.host);
  for (const Placed& one : scope.before) known.insert_or_assign(one.instance, one.host);
  for (const ObservedInstance& one : observed) known.erase(one.id);
  for (const Placed& one : scope.placement) known.erase(one.instance);
  Placement unseen;
  for (const auto& [id, host] : known) unseen.push_back({id, host});
  return unseen;
}

// Before an instance starts: its fixed ports, and the sockets that it takes over.
std::map<std::string, int> knownPorts(const PlanInput& input, const Placed& placed) {
  std::map<std::string, int> ports;
  for (const Port& port : input.manifest->ports) {
    ports[port.name] = port.fixed.value_or(0);
    for (const ObservedInstance& one : input.observed)
      if (port.socket && !port.fixed && one.id == placed.instance && one.host == placed.host &&
          one.ports.contains(port.name))
        ports[port.name] = one.ports.at(port.name);
  }
  return ports;
}

Result<void> predictDependents(const Deployment& d, DeployOutcome& outcome) {
  if (d.manifest.isJob()) return {};
  CCTL_TRY(const ServiceEndpoints now, readEndpoints(d.operation.registers, d.request.service));
  std::map<InstanceId, Endpoint> fresh;
  const auto expect = [&](const Placed& placed, const Version& version,
                          const std::map<std::string, int>& ports) {
    return d.operation.fleet.await(placed.host).map([&](const HostConnection* host) {
      fresh[placed.instance] = readyEndpoint(placed.instance, *host, version, ports);
    });
  };
  Plan plan = outcome.plan;
  PublishStep kept;
  for (const ObservedInstance& one : plan.kept_running) {
    kept.items.push_back(one.id);
    CCTL_CHECK(expect({one.id, one.host}, one.version, one.ports));
  }
  for (const Placed& placed : renewedBy(plan))
    if (!fresh.contains(placed.instance))
      CCTL_CHECK(expect(placed, d.request.version, knownPorts(outcome.planned, placed)));
  plan.waves.insert(plan.waves.begin(), Wave{"", {kept}});
  return foreseeDependants(d.operation, d.request.service,
                           endpointStages(plan, now.endpoints, fresh), outcome.dependants);
}

Result<void> predictHooks(const Deployment& d, const Scope& scope, const Placement& reachable) {
  if (!d.hasHooks() || reachable.empty()) return {};
  CCTL_TRY(const HookRecord record, readHookRecord(d.operation.registers, d.request.service));
  if (const auto& run = record.running)
    d.operation.events.warning(
        d.request.service.str(),
        fmt::format("would wait for {} of {} on {}", hookName(run->hook), run->version, run->host));
  for (const DeployHook hook :
       dueHooks(d.manifest.hooks, scope.desired, record, d.request.version.str()))
    d.operation.events.phase(
        fmt::format("would run {} on {}", hookName(hook), reachable.front().host));
  return {};
}

}  // namespace

Result<DeployOutcome> planDeploy(const Deployment& deployment, const Scope& scope) {
  const Deployment& d = deployment;
  DeployOutcome outcome;
  PlanInput& input = outcome.planned;
  input = {&d.manifest,    d.request.version, {}, {}, scope.held, d.request.force, {}, {},
           d.isStateful(), scope.handovers};
  // Nothing is known of an instance whose own host is skipped, so it stays as it is everywhere.
  std::set<InstanceId> left_alone;
  for (const Placed& placed : scope.placement) {
    if (scope.isSkipped(placed.host))
      left_alone.insert(placed.instance);
    else
      input.placement.push_back(placed);
  }
  CCTL_CHECK(observeInstances(d, scope, input));
  std::erase_if(input.observed, [&](const ObservedInstance& one) {
    return !d.concerns(one.id.index) || left_alone.contains(one.id);
  });
  CCTL_TRY(input.unseen, findUnseen(d, scope, input.observed));
  outcome.plan = planRollout(input);
  outcome.previous_version = scope.desired.version;
  outcome.unfinished = scope.desired.unfinished();
  outcome.instances = static_cast<int>(scope.placement.size());
  outcome.skipped = scope.skipped;
  warnOfData(d, scope, outcome);
  if (!d.isMove() && !outcome.plan.waves.empty())
    CCTL_CHECK(checkPortsKept(d.operation, d.manifest, d.request.version));
  return outcome;
}

Result<DeployOutcome> predictDeploy(const Deployment& deployment, const Scope& scope) {
  const Deployment& d = deployment;
  const bool only_plans = d.release.isDigestOnly();
  if (!only_plans) {
    CCTL_CHECK(checkReleaseDigest(d.operation.registers, d.request.service, d.request.version,
                                  d.release.info.digest));
    CCTL_CHECK(checkHostsFit(d.operation, d.release.info, d.manifest, scope.targets()));
  }
  CCTL_CHECK(checkOtherChanges(d, scope));
  CCTL_TRY(DeployOutcome outcome, planDeploy(d, scope));
  if (!d.request.ports_checked) CCTL_CHECK(checkPortsFree(d.operation, d.manifest, outcome.plan));
  outcome.ready = static_cast<int>(outcome.plan.kept.size());
  CCTL_CHECK(predictHooks(d, scope, outcome.planned.placement));
  if (d.request.action == "apply" && outcome.plan.empty()) {
    CCTL_TRY(outcome.secrets_behind,
             areStoredSecretsBehind(d.operation, {d.inventory, d.manifest, scope.wholePlacement(d),
                                                  scope.context.secrets}));
  }
  const Result<void> views =
      checkViewsFor(d.operation, d.request.service, limitsOf(d, scope), outcome.plan);
  if (!views && !only_plans) return fail(views.error());
  if (!views)
    d.operation.events.warning("",
                               "'clusterctl apply' would refuse this: " + views.error().message);
  CCTL_CHECK(predictDependents(d, outcome));
  return outcome;
}

}  // namespace cctl::ops
