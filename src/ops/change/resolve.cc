#include "ops/change/resolve.h"

#include <algorithm>

#include "base/file.h"
#include "model/config/dependency_graph.h"
#include "model/config/master_service.h"
#include "model/config/pinned_inputs.h"
#include "ops/advice/remedies.h"
#include "ops/artifacts/own_program.h"
#include "ops/change/resolve_in_master.h"
#include "ops/change/resolve_job_settings.h"
#include "ops/checkout/checkout.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/plan/siblings.h"
#include "ops/state/hook_record.h"
#include "ops/teams/handover.h"
#include "ops/teams/team_services.h"
#include "release/release_store.h"

namespace cctl::ops {
namespace {

// The processes with `upgrade.canary` get a canary, or else the first process does.
Result<std::vector<WantedService>> wantedProcesses(Operation& operation,
                                                   const DeployRequest& request,
                                                   const ReleaseSource& release) {
  CCTL_TRY(const auto processes, operation.inventory().processes(request.service.str()));
  CCTL_CHECK(checkHasManifest(operation, request.service));
  std::vector<WantedService> all;
  for (const ServiceName& process : processes) {
    WantedService& one =
        all.emplace_back(wantedFromInventory(operation, process, "deploy", request));
    one.version = request.version;
    one.from_checkout = one.names_version = one.yields_to_colleagues = true;
    one.names_source = request.sources.given != nullptr;
  }
  if (!operation.secrets.runs_sources && operation.team.empty()) {
    CCTL_CHECK(heedOperators(operation, request.service, request.job, all));
    CCTL_CHECK(request.job.settings
                   ? admitJobSettings(operation, request.service, request.job, all)
                   : checkJobManifest(operation, request.service, request.job, all));
  }
  for (WantedService& one : all) {
    one.has_canary = one.manifest().upgrade.canary.has_value();
    CCTL_CHECK(setRelease(release, one));
  }
  all.front().has_canary |= std::ranges::none_of(all, &WantedService::has_canary);
  CCTL_CHECK(checkCommitted(operation));
  return all;
}

void addInOrder(const Inventory& inventory, const ServiceName& service, std::set<ServiceName>& seen,
                std::vector<ServiceName>& order) {
  const ServiceName application = inventory.applicationOf(service);
  // A team may not have deployed the service that the platform depends on.
  if (!inventory.hasService(application) || !seen.insert(application).second) return;
  const std::vector<ServiceName> processes = inventory.processesOf(application);
  for (const ServiceName& process : processes) {
    const Manifest& manifest = inventory.services.at(process);
    if (inventory.services.contains(manifest.data_of))
      addInOrder(inventory, manifest.data_of, seen, order);
    for (const ServiceName& needed : manifest.depends_on)
      addInOrder(inventory, needed, seen, order);
  }
  order.insert(order.end(), processes.begin(), processes.end());
}

// Dependencies first, and the processes of an application side by side.
std::vector<ServiceName> deployOrder(const Inventory& inventory) {
  std::set<ServiceName> seen;
  std::vector<ServiceName> order;
  for (const ServiceName& service : startOrder(inventory.services))
    addInOrder(inventory, service, seen, order);
  return order;
}

// What `apply` compares with its manifests. Each owner applies only its own, and only the platform
// removes a service whose manifest is gone.
Result<std::vector<ServiceName>> servicesOfOwner(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  std::vector<ServiceName> services;
  for (const ServiceName& service : deployOrder(inventory)) {
    const Manifest& manifest = inventory.services.at(service);
    if (!manifest.is_stand_in && manifest.team == operation.team)
      services.push_back(service);
    else if (manifest.is_stand_in && inventory.teamOf(service)->name == operation.team)
      operation.warnOnce(
          service.str(),
          fmt::format("is deployed, but has no manifest; 'clusterctl retire {}' removes it",
                      service));
  }
  if (!operation.team.empty()) return services;
  CCTL_TRY(const std::vector<ServiceName> deployed, deployedServices(operation.registers));
  for (const ServiceName& service : deployed) {
    if (inventory.findService(service) != nullptr || isMasterService(inventory, service)) continue;
    CCTL_TRY(const bool is_kept, isKeptForTeam(operation, service));
    if (!is_kept) services.push_back(service);
  }
  return services;
}

bool isAppliedBy(const ApplyRequest& request, const Inventory& inventory,
                 const ServiceName& service) {
  return !request.service || *request.service == service ||
         *request.service == inventory.applicationOf(service);
}

// A service without a release has only one version, so it needs no --set of its own. A generated
// service needs none at all, because cluster.yaml asks for it.
Result<bool> isNamedImplicitly(Operation& operation, const ApplyRequest& request,
                               const Manifest& manifest, const Desired& desired) {
  if (operation.inventory().isGenerated(manifest.service)) return desired.version.empty();
  if (manifest.has_release || request.versions.empty() || request.service) return false;
  if (desired.version.empty())
    return isRetired(operation.registers, manifest.service).transform(std::logical_not());
  CCTL_TRY(const HookRecord hooks, readHookRecord(operation.registers, manifest.service));
  return hooks.post_due == kSystemVersion && openKindOf(desired) != OpenKind::kCanary &&
         !desired.isRetired();
}

// The processes of an application run one version. A service with a release under its own name was
// no process, also if its record is too old to say so.
Result<void> followApplication(Operation& operation, WantedService& wanted) {
  const Inventory& inventory = operation.inventory();
  if (inventory.applicationOf(wanted.service) == wanted.service) return {};
  CCTL_TRY(auto all, readAllDesired(operation.registers));
  for (auto& [service, desired] : all)
    if (!desired.application && exists(release::ReleaseStore(inventory.releases)
                                           .filesDirectory(service, Version(desired.version))))
      desired.application = "";
  const auto sibling = findLeadingSibling(inventory, all, wanted.service);
  if (!sibling) return {};
  CCTL_TRY(const bool stays_retired, staysRetired(operation.registers, wanted.service));
  if (stays_retired && wanted.version.empty()) return {};
  wanted.version = Version(all.at(*sibling).version);
  wanted.sibling = *sibling;
  return {};
}

Result<void> keepDeployedVersion(Operation& operation, const Desired& desired,
                                 WantedService& wanted) {
  wanted.goal = Goal::kNone;
  wanted.retired = retiredInPart(wanted.service, desired);
  if (!wanted.retired.empty()) return {};
  wanted.version = Version(desired.version);
  if (openKindOf(desired) != OpenKind::kCanary) CCTL_CHECK(followApplication(operation, wanted));
  if (wanted.version.empty()) {
    CCTL_TRY(const bool is_retired, isRetired(operation.registers, wanted.service));
    if (is_retired && desired.rolling_to.empty())
      wanted.retired = fmt::format("retired; '{}' brings it back",
                                   deployCommandFor(*wanted.inventory, wanted.service));
    return {};
  }
  wanted.goal = openKindOf(desired) == OpenKind::kCanary ? Goal::kKeepCanary : Goal::kRollOut;
  CCTL_TRY(
      const auto digest,
      readReleaseDigest(operation.registers,
                        wanted.sibling.empty() ? wanted.service : wanted.sibling, wanted.version));
  wanted.release_digest = digest.value_or("");
  return {};
}

Result<void> chooseVersion(Operation& operation, const ApplyRequest& request,
                           const NamedReleases& named, WantedService& wanted) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, wanted.service));
  const auto release = named.find(wanted.service);
  CCTL_TRY(wanted.names_version,
           release != named.end()
               ? true
               : isNamedImplicitly(operation, request, wanted.manifest(), desired));
  if (!wanted.names_version) return keepDeployedVersion(operation, desired, wanted);
  wanted.action = "deploy";
  wanted.version = release != named.end() ? release->second.info.version : Version(kSystemVersion);
  if (release == named.end() && wanted.inventory->isConsulAgent(wanted.service)) {
    CCTL_TRY(wanted.version, versionOfProgram(kThisProgram));
  }
  return release != named.end() ? setRelease(release->second, wanted)
                                : resolveDeployedRelease(operation, wanted);
}

// `apply` of the whole inventory skips a colleague's service, and `apply SERVICE` refuses it.
Result<bool> isSparedBy(Operation& operation, const ApplyRequest& request,
                        const ServiceName& service) {
  CCTL_TRY(const std::string change, findUnsharedManifest(operation, service));
  if (change.empty()) return false;
  const std::string why = fmt::format(
      "because this checkout lacks {}; update your checkout, or run 'clusterctl retire {}'", change,
      service);
  if (request.service)
    return fail(Code::kRefused, "nothing was changed: this would remove {}, {}", service, why);
  operation.warnOnce(service.str(), "is skipped, " + why);
  operation.checkout->has_yielded = true;
  return true;
}

}  // namespace

WantedService wantedFromInventory(const Operation& operation, const ServiceName& service,
                                  std::string action, const RolloutOptions& options) {
  const Inventory& own = operation.inventory();
  const ServiceName application = own.applicationOf(service);
  const Manifest* manifest = own.findService(service);
  return {.service = service,
          .action = std::move(action),
          .options = options,
          .inventory = own.pinned.contains(application)
                           ? std::make_shared<const Inventory>(withPins(own, application))
                           : std::shared_ptr<const Inventory>(std::shared_ptr<void>(), &own),
          .stateful = manifest != nullptr && manifest->stateful,
          .restore = options.with_data && options.with_data->instance.service == service
                         ? options.with_data
                         : std::nullopt};
}

Result<Wanted> resolve(Operation& operation, const DeployRequest& request) {
  CCTL_CHECK(checkHasManifest(operation, request.service));
  CCTL_TRY(const ReleaseSource release,
           resolveRelease(operation, request.service, request.version, request.sources,
                          request.dry_run, FetchFiles::kWhenNeeded));
  CCTL_TRY(std::vector<WantedService> processes, wantedProcesses(operation, request, release));
  Wanted wanted;
  for (WantedService& one : processes) wanted.add(std::move(one));
  wanted.renew = [request, first = &operation.inventory()](
                     Operation& locked,
                     std::vector<WantedService> before) -> Result<std::vector<WantedService>> {
    if (locked.secrets.runs_sources) return before;
    if (&locked.inventory() != first) locked.checkout->commit.reset();
    CCTL_TRY(auto now, wantedProcesses(locked, request, *before.front().release));
    if (std::ranges::is_permutation(now, before, {}, &WantedService::service,
                                    &WantedService::service))
      return now;
    return fail(
        Code::kStalePlan,
        "{}: nothing was changed: its processes have changed meanwhile; run the same command again",
        request.service);
  };
  return wanted;
}

Result<NamedReleases> resolveNamedReleases(Operation& operation, const ApplyRequest& request) {
  const Inventory& inventory = operation.inventory();
  std::map<ServiceName, Version> versions;
  for (const auto& [name, version] : request.versions)
    for (const ServiceName& process : inventory.processesOf(name)) {
      if (!isAppliedBy(request, inventory, process))
        return fail(Code::kUsage, "--set names {}, but this command applies only {}", process,
                    *request.service);
      if (versions.emplace(process, version).first->second != version)
        return fail(Code::kUsage, "--set gives {} two versions", process);
    }
  NamedReleases releases;
  for (const auto& [name, version] : request.versions) {
    CCTL_CHECK(checkHasManifest(operation, name));
    CCTL_TRY(const ReleaseSource release, resolveRelease(operation, name, version, request.sources,
                                                         request.dry_run, FetchFiles::kWhenNeeded));
    for (const ServiceName& process : inventory.processesOf(name))
      releases.emplace(process, release);
  }
  return releases;
}

// A `--set` that names only deployed versions can have no other purpose than to force the files.
static Result<CheckoutUse> chooseCheckoutUse(Operation& operation, const ApplyRequest& request) {
  if (request.service || !operation.team.empty()) return CheckoutUse::kIfCurrent;
  if (request.versions.empty())
    return checkNotOutdated(operation, [](const std::string& name) { return name == kClusterFile; })
        .transform([] { return CheckoutUse::kRestore; })
        .transform_error([](Error error) {
          error.message += "; to go back on purpose, add --set with a service and its version";
          return error;
        });
  for (const auto& [name, version] : request.versions) {
    const ServiceName process = operation.inventory().processesOf(name).front();
    CCTL_TRY(const Desired desired, readDesired(operation.registers, process));
    if (desired.version != version.str()) return CheckoutUse::kRestore;
  }
  return CheckoutUse::kForce;
}

Result<Wanted> resolve(Operation& operation, const ApplyRequest& request,
                       const NamedReleases& named) {
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(const CheckoutUse settings, chooseCheckoutUse(operation, request));
  Wanted wanted{.settings = settings};
  if (request.service) CCTL_CHECK(checkHasManifest(operation, *request.service));
  CCTL_TRY(const std::vector<ServiceName> services, servicesOfOwner(operation));
  for (const ServiceName& service : services) {
    if (!isAppliedBy(request, inventory, service)) continue;
    WantedService one = wantedFromInventory(operation, service, "apply", {request});
    one.is_of_apply = true;
    one.from_checkout = one.requires_dependencies = true;
    if (request.approved.contains(service)) one.approved = request.approved.at(service);
    if (inventory.findService(service) == nullptr) {
      one.goal = Goal::kRemove;
      CCTL_TRY(const bool is_spared, isSparedBy(operation, request, service));
      if (is_spared) wanted.spared.insert(service);
    } else {
      CCTL_CHECK(chooseVersion(operation, request, named, one));
    }
    one.yields_to_colleagues = !one.names_version;
    one.may_restore_secrets = request.service && (one.names_version || request.asks_at_terminal);
    if (!wanted.spared.contains(service)) wanted.add(std::move(one));
  }
  if (wanted.services.empty() && request.service)
    CCTL_CHECK(inventory.service(request.service->str()));
  return wanted;
}

}  // namespace cctl::ops
