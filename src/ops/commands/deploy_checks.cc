#include "ops/commands/deploy_checks.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "model/config/master_service.h"
#include "ops/artifacts/specs.h"
#include "ops/commands/deploy_network.h"
#include "ops/commands/deploy_origin.h"
#include "ops/core/observe.h"
#include "ops/engine/data_copy.h"
#include "ops/engine/port_holders.h"
#include "ops/engine/predictions.h"
#include "ops/ingress/ingress_checks.h"
#include "ops/ingress/ingress_steps.h"
#include "ops/masters/bundle_push.h"
#include "ops/plan/handovers.h"
#include "ops/plan/ownership.h"
#include "ops/plan/work_in_progress.h"
#include "protocol/ingress.h"
#include "protocol/runs.h"

namespace cctl::ops {
namespace {

using Texts = std::vector<std::string>;

// It shows no value except `place`, because values can be secrets.
Texts changedKeys(const Spec& before, const Inventory& inventory, const Manifest& after) {
  const Json old_keys = Json::parse(before.manifest.source.canonical(), nullptr, false);
  const Json new_keys = Json::parse(after.source.canonical(), nullptr, false);
  Texts changes;
  for (const auto& [key, value] : old_keys.items()) {
    if (!new_keys.contains(key))
      changes.push_back(fmt::format("`{}` is removed", key));
    else if (new_keys[key] != value)
      changes.push_back(key == "place" ? fmt::format("`place` was {}", dumpJson(value))
                                       : fmt::format("`{}` differs", key));
  }
  for (const auto& [key, value] : new_keys.items())
    if (!old_keys.contains(key)) changes.push_back(fmt::format("`{}` is added", key));
  for (const auto& [name, old] : before.templates)
    if (inventory.templates.contains(name) && inventory.templates.at(name).text != old.text)
      changes.push_back(fmt::format("template {} differs", name));
  return changes;
}

Result<Texts> changesBesideVersion(const Deployment& d, const Intent& intent) {
  const ServiceName& service = intent.service();
  const Inventory& inventory = d.operation.inventory();
  CCTL_TRY(const Desired desired, readDesired(d.operation.registers, service));
  if (desired.spec_digest.empty()) return Texts();
  RunSetting setting{&inventory, &d.manifest, Version(desired.version), "", intent.setting.context};
  if (setting.digest() != desired.spec_digest)
    return fetchSpec(d.operation, service, desired.spec_digest, hostsToAsk(inventory, desired))
        .map([&](const Spec& deployed) { return changedKeys(deployed, inventory, d.manifest); });
  // The same spec can still render differently: variables and hosts are not part of it.
  CCTL_TRY(const auto digest, readReleaseDigest(d.operation.registers, service, setting.version));
  setting.release_digest = digest.value_or("");
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(d.operation.registers, d.manifest));
  CCTL_TRY(const Snapshot snapshot, observeService(d.operation, service, intent.hosts));
  std::vector<ObservedInstance> observed = snapshot.generations();
  std::erase_if(observed, [&](const auto& one) { return one.version != setting.version; });
  CCTL_CHECK(compareWithToday(d.operation, setting, endpoints, observed));
  std::set<std::string> reasons;
  for (const ObservedInstance& one : observed)
    reasons.insert(one.difference.reasons.begin(), one.difference.reasons.end());
  Texts changes(reasons.begin(), reasons.end());
  if (intent.instances.size() < desired.placement.size())
    changes.push_back(fmt::format("{} instances instead of {}", intent.instances.size(),
                                  desired.placement.size()));
  return changes;
}

// `apply` plans each service more than once.
void warnOncePerCommand(const Deployment& d, const std::vector<DataWarning>& warnings) {
  for (const DataWarning& one : warnings) d.operation.warnOnce(one.id.text(), one.text);
}

void warnOfHosts(const Deployment& d, const Planned& planned) {
  for (const HostConnection* host : d.targets(planned.intent)) {
    if (!host->placed && !host->hello.boot_hook_problem.empty())
      d.operation.warnOnce(host->name.str(), "services will not start after a reboot: " +
                                                 host->hello.boot_hook_problem);
    if (!host->hello.logout_risk.empty())
      d.operation.warnOnce(host->name.str(), host->hello.logout_risk);
    if (host->hello.uid == 0 && d.manifest.user.empty() && !d.manifest.container &&
        planned.snapshot.desired.version.empty() && !d.inventory.isIngress(d.request.service))
      d.operation.warnOnce(d.request.service.str(),
                           "runs as root because its manifest has no `user`; set `user: auto`, or "
                           "`user: root` if that is intended");
  }
}

void warnOfData(const Deployment& d, const Planned& planned) {
  const std::vector<ObservedInstance>& observed = planned.snapshot.compared;
  if (!planned.intent.stateful) {
    warnOncePerCommand(d, overlapWarnings(d.manifest, overlappingIn(planned.plan), observed));
    return warnOncePerCommand(d, leftDataWarnings(d.manifest, planned.moves(), observed));
  }
  for (const auto& [id, handover] : planned.intent.handovers)
    if (!handover.copies_data)
      d.operation.warnOnce(
          id.text(), fmt::format("moves without its data on {}: {}", handover.from, kWhatIsLost));
}

void warnOfLargeCopy(const Operation& operation, const PlannedCopy& copy) {
  constexpr uint64_t kLargeCopy = 100U << 20U;  // 40 s at 20 Mbit/s
  if (copy.source.space < kLargeCopy) return;
  operation.warnOnce(
      copy.move.id.text(),
      fmt::format("is down while its {} of data pass through {}", humanSize(copy.source.space),
                  operation.secrets.runs_sources
                      ? "this machine; with CLUSTERCTL_SERVER and a token of the role operate, "
                        "'migrate' and 'drain' copy through a master"
                      : "the master"));
}

Result<void> checkBeforeCopies(const Deployment& d, const Planned& planned) {
  std::vector<PlannedCopy> copies;
  for (const Move& move : itemsOf<CopyDataStep>(planned.plan)) {
    for (const HostName& host : {move.from, move.to})
      CCTL_CHECK(checkDataUnused(planned.snapshot.compared, {move.id, host}));
    PlannedCopy& copy = copies.emplace_back(PlannedCopy{move, {}, {}});
    CCTL_TRY(copy.source, inspectData(d.operation, move.from, {d.operation.ref(move.id), true}));
    CCTL_TRY(copy.target, inspectData(d.operation, move.to, {d.operation.ref(move.id)}));
    warnOfLargeCopy(d.operation, copy);
    if (d.request.accept_links && !copy.source.outside_links.empty())
      d.operation.warnOnce(move.id.text(),
                           fmt::format("what these links lead to stays on {}: {}", move.from,
                                       fmt::join(copy.source.outside_links, ", ")));
  }
  return checkCopies(copies, d.request.accept_links);
}

// `apply` compares with other services only in its plan, and not if it applies all of them: it then
// also changes the other side.
Result<void> checkOtherServices(const Deployment& d, const Planned& planned) {
  if (d.request.dry_run ? d.request.needs_come_first : d.request.ports_checked) return {};
  CCTL_CHECK(checkRoutesFree(d.operation, d.manifest));
  return checkLocalLinksHold(d, planned.intent);
}

Result<void> checkRoutesOf(const Deployment& d, const Planned& planned) {
  CCTL_CHECK(checkProxiesFit(d.operation, d.manifest, d.targets(planned.intent)));
  return checkIngressValues(d.operation, d.manifest, planned.intent.setting.context->secrets);
}

}  // namespace

Result<void> checkFeaturesFor(const Deployment& d, const Intent& intent) {
  if (d.request.service.str() != kMasterService) {
    CCTL_CHECK(checkMastersKnow(d.operation, versionedUsesOf(d.inventory, d.manifest)));
    CCTL_CHECK(checkMastersKnow(d.operation, versionedUsesOfCluster(d.inventory)));
  }
  Texts required = featuresOf(d.inventory, d.manifest);
  if (d.hasHooks() || d.manifest.check) required.emplace_back(protocol::kRunFeature);
  if (d.inventory.isIngress(d.request.service)) required.emplace_back(protocol::kIngressFeature);
  for (const HostConnection* host : d.targets(intent)) CCTL_CHECK(checkFeatures(*host, required));
  if (intent.stateful && !intent.handovers.empty())
    for (const HostConnection* host : connectedOf(d.operation.fleet, intent.hosts))
      CCTL_CHECK(checkFeatures(*host, {protocol::kHandoverFeature}));
  return {};
}

Result<void> checkOtherChanges(const Deployment& d, const Intent& intent) {
  if (d.request.purpose != Purpose::kRelease) return {};
  const Result<Texts> changes = changesBesideVersion(d, intent);
  if (!changes && d.request.version_only) return fail(changes.error());
  if (!changes || changes->empty()) return {};
  const std::string text =
      fmt::format("besides the version, this inventory changes: {}", fmt::join(*changes, "; "));
  if (d.request.version_only)
    return fail(
        Code::kStalePlan,
        "{}: nothing was changed: {}; update your checkout, or deploy without --version-only",
        d.request.service, text);
  d.operation.events.warning(d.request.service.str(), text);
  return {};
}

Result<void> checkPlanned(const Deployment& d, const Planned& planned) {
  if (!d.release.isDigestOnly()) warnOfHosts(d, planned);
  warnOfData(d, planned);
  CCTL_CHECK(warnOfOrigin(d, planned));
  CCTL_CHECK(checkBeforeCopies(d, planned));
  if (!d.isMove()) CCTL_CHECK(checkOtherServices(d, planned));
  if (!d.isMove()) CCTL_CHECK(checkRoutesOf(d, planned));
  if (!d.isMove() && !planned.plan.waves.empty()) CCTL_CHECK(checkPortsKept(d.operation, planned));
  if (d.request.dry_run && d.request.ports_checked) return {};
  return checkPortsFree(d.operation, d.manifest, planned.plan);
}

void warnAfterRollout(const Deployment& d, const Planned& planned) {
  const ServiceName& service = d.request.service;
  if (planned.snapshot.desired.version.empty()) warnOfExposedPorts(d, planned.intent);
  // Some programs, such as Redis, write their first file only when they stop.
  const Placement overlapping = overlappingIn(planned.plan);
  if (!overlapping.empty() && d.manifest.source.find("stateful") == nullptr)
    if (const auto now = observeService(d.operation, service, hostsOf(overlapping)))
      warnOncePerCommand(d, overlapWarnings(d.manifest, overlapping, now->generations()));
  if (planned.intent.setting.context->peers.size() > planned.intent.instances.size() &&
      !planned.moves().empty())
    d.operation.events.warning(
        service.str(), fmt::format("its other instances still list the old host in `peers`; "
                                   "'clusterctl apply {}' updates them",
                                   service));
}

}  // namespace cctl::ops
