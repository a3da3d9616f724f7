#include "ops/engine/dependants.h"

#include <algorithm>

#include "model/config/dependency_graph.h"
#include "ops/artifacts/specs.h"
#include "ops/engine/refresher.h"

namespace cctl::ops {
namespace {

constexpr int kMostTurns = 5;

OnChange actionFor(const Manifest& manifest, const ServiceName& service) {
  const auto found = manifest.on_change.find(service);
  // A job reads its config anew in each run.
  return found == manifest.on_change.end() || manifest.isJob() ? OnChange::kNone : found->second;
}

Result<void> refreshAll(Operation& operation, const ServiceName& service, Why why,
                        const CancelToken* cancel);

// It fails only to veto a proposed change.
Result<Reconfigured> refresh(Operation& operation, const Manifest& dependant, OnChange action,
                             Why why, const CancelToken* cancel, bool dry_run) {
  std::vector<InstanceId> found;
  Refresher refresher({operation, dependant, action, why, cancel}, refreshAll);
  const Result<void> refreshed = refresher.run(found, dry_run);
  if (refreshed) return Reconfigured{{found.begin(), found.end()}, refresher.isUnrenderable()};
  const Error& error = refreshed.error();
  // The holder of the lock reconfigures it when its command ends.
  if (error.code == Code::kLocked && why == Why::kLookedFor) return Reconfigured();
  if (why == Why::kProposed && !waitsForNext(error.code))
    return fail(Code::kFailed,
                "{} does not run with the new endpoints: {}\n  Mend that, or stop it to go on "
                "without it",
                dependant.service, error.message);
  operation.events.warning(dependant.service.str(), refresher.describe(error));
  return Reconfigured{{}, !waitsForNext(error.code)};
}

// What an unknown change asks for: the strongest that any of its dependencies would.
OnChange strongestAction(const Manifest& manifest) {
  OnChange strongest = OnChange::kNone;
  for (const auto& [service, action] : manifest.on_change)
    strongest = std::max(strongest, actionFor(manifest, service));
  return strongest;
}

// What others see of a restart: each batch leaves the registry and comes back.
Stages stagesOfRestart(const DependantChange& change, const std::vector<Endpoint>& published) {
  Stages stages;
  size_t most = 0;
  for (const auto& [id, count] : change.instances) most = std::max(most, count);
  for (size_t turn = 0; turn < most; ++turn) {
    std::set<InstanceId> batch;
    const auto leave = [&] {
      std::vector<Endpoint> rest = published;
      std::erase_if(rest, [&](const Endpoint& one) { return batch.count(one.instance) != 0; });
      const bool others_serve = std::any_of(rest.begin(), rest.end(), [](const Endpoint& one) {
        return one.state == EndpointState::kReady;
      });
      if (others_serve && rest != published)
        stages.insert(stages.end(), {std::move(rest), published});
      batch.clear();
    };
    for (const auto& [id, count] : change.instances) {
      if (count > turn) batch.insert(id);
      if (batch.size() == change.batch) leave();
    }
    leave();
  }
  return stages;
}

void add(const DependantChange& change, std::vector<DependantChange>& all) {
  const auto same = std::find_if(all.begin(), all.end(), [&](const DependantChange& known) {
    return known.service == change.service && known.action == change.action;
  });
  if (same == all.end()) {
    all.push_back(change);
    return;
  }
  for (const auto& [id, count] : change.instances) {
    same->instances[id] += count;
  }
}

Result<Manifest> manifestAsDeployed(Operation& operation, const ServiceName& service,
                                    const Desired& desired) {
  if (!desired.spec_digest.empty()) {
    auto spec =
        fetchSpecIfEdited(operation, service, Version(desired.version), desired.spec_digest);
    if (spec && *spec) return std::move((*spec)->manifest);
  }
  const Manifest* today = operation.inventory().findService(service);
  if (!today) return fail(Code::kNotFound, "{}: nobody has its manifest any more", service);
  return *today;
}

Result<void> refreshAll(Operation& operation, const ServiceName& service, Why why,
                        const CancelToken* cancel) {
  const ServiceMap& services = servicesAsDeployed(operation);
  // Who restarts comes last: it is a change itself, and would have those who depend on both do for
  // this one what they are to do for that.
  std::vector<ServiceName> names = directDependants(services, service);
  std::stable_sort(names.begin(), names.end(), [&](const ServiceName& a, const ServiceName& b) {
    return actionFor(services.at(a), service) < actionFor(services.at(b), service);
  });
  for (const ServiceName& name : names) {
    const Manifest& dependant = services.at(name);
    CCTL_CHECK(refresh(operation, dependant, actionFor(dependant, service), why, cancel, false));
  }
  return {};
}

}  // namespace

const ServiceMap& servicesAsDeployed(Operation& operation) {
  if (operation.deployed) return *operation.deployed;
  const auto all = readAllDesired(operation.registers);
  if (!all) return operation.inventory().services;
  ServiceMap services;
  for (const auto& [service, desired] : *all)
    if (auto manifest = manifestAsDeployed(operation, service, desired))
      services.emplace(service, std::move(*manifest));
  operation.deployed = std::make_shared<const ServiceMap>(std::move(services));
  return *operation.deployed;
}

void addForeseen(const std::vector<DependantChange>& more, std::vector<DependantChange>& all) {
  for (const DependantChange& change : more) add(change, all);
}

void refreshDependants(Operation& operation, const ServiceName& service) {
  (void)refreshAll(operation, service, Why::kChanged, interruptFromNow(operation));  // no veto
}

Publisher publisherOf(const Effects& effects) { return {effects, refreshAll}; }

Reconfigured reconfigureDependent(Operation& operation, const Manifest& manifest, bool dry_run) {
  Reconfigured all;
  // A command that changed a dependency while this one was locked has left that to us.
  for (int turn = 0; turn < kMostTurns; ++turn) {
    const Result<Reconfigured> more = refresh(operation, manifest, strongestAction(manifest),
                                              Why::kLookedFor, operation.cancel, dry_run);
    all.instances.insert(more->instances.begin(), more->instances.end());
    all.is_unfit = more->is_unfit;
    if (more->instances.empty() || dry_run) break;
  }
  return all;
}

Result<void> checkPortsKept(Operation& operation, const Manifest& next, const Version& version) {
  CCTL_TRY(ServiceEndpoints now, readEndpoints(operation.registers, next.service));
  std::set<std::string> lost;
  for (Endpoint& endpoint : now.endpoints)
    std::erase_if(endpoint.ports, [&](const auto& port) {
      const bool stays = std::any_of(next.ports.begin(), next.ports.end(),
                                     [&](const Port& one) { return one.name == port.first; });
      if (!stays) lost.insert(port.first);
      return !stays;
    });
  if (lost.empty()) return {};
  for (Endpoint& endpoint : now.endpoints)
    for (const Port& port : next.ports)
      endpoint.ports.try_emplace(port.name, port.fixed.value_or(0));
  const ServiceMap& services = servicesAsDeployed(operation);
  for (const ServiceName& name : directDependants(services, next.service)) {
    const Manifest& dependant = services.at(name);
    const auto renders =
        DependentView(operation, dependant, OnChange::kNone, Why::kChanged, nullptr)
            .checkRenders(next.service, now.endpoints);
    if (renders) continue;
    return fail(Error{
        Code::kBadInput,
        fmt::format(
            "nothing was changed: {0} {1} has no port {2}, and {3} uses it as it is deployed "
            "({4})\n  Keep that port beside the new one, bring {3} to the new one, and remove "
            "it then; to go back, roll {3} back first",
            next.service, version, fmt::join(lost, ", "), name, renders.error().message),
        Cause::kPortInUse});
  }
  return {};
}

// The graph has no cycles.
Result<void> foreseeDependants(Operation& operation, const ServiceName& service,
                               const Stages& stages, std::vector<DependantChange>& all,
                               const std::set<InstanceId>& stopped_before) {
  if (stages.empty()) return {};
  const ServiceMap& services = servicesAsDeployed(operation);
  for (const ServiceName& name : directDependants(services, service)) {
    const Manifest& manifest = services.at(name);
    const OnChange action = actionFor(manifest, service);
    CCTL_TRY(std::vector<DependantChange> changes,
             DependentView(operation, manifest, action, Why::kChanged, operation.cancel)
                 .foresee(service, stages, stopped_before));
    for (const DependantChange& change : changes) {
      add(change, all);
      if (change.action != OnChange::kRestart) continue;
      CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, name));
      CCTL_CHECK(foreseeDependants(operation, name, stagesOfRestart(change, published.endpoints),
                                   all, stopped_before));
    }
  }
  return {};
}

}  // namespace cctl::ops
