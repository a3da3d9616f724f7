#include "ops/commands/deploy_checks.h"

#include <algorithm>

#include "ops/commands/other_changes.h"
#include "ops/core/probe.h"
#include "ops/masters/bundle_push.h"
#include "ops/plan/handovers.h"
#include "protocol/data_copy.h"
#include "protocol/runs.h"

namespace cctl::ops {
namespace {

// `apply` plans each service more than once.
void warnOncePerCommand(const Deployment& d, const std::vector<DataWarning>& warnings) {
  for (const DataWarning& one : warnings) d.operation.warnOnce(one.id.text(), one.text);
}

// Some programs, such as Redis, write their first file only when they stop.
void warnOfDataWrittenAtStop(const Deployment& d, const Scope& scope,
                             const Placement& overlapping) {
  if (overlapping.empty() || d.manifest.source.find("stateful") != nullptr) return;
  std::vector<HostConnection*> hosts = scope.targets();
  // A shim without features does not report data.
  std::erase_if(hosts, [](const HostConnection* host) { return host->hello.features.empty(); });
  std::vector<ObservedInstance> observed;
  for (const auto& [host, report] : probeAll(d.operation, hosts, d.request.service.str()))
    if (report)
      for (const protocol::InstanceStatus& status : report->instances)
        observed.push_back(observedFrom(host, status));
  warnOncePerCommand(d, overlapWarnings(d.manifest, overlapping, observed));
}

}  // namespace

Result<void> checkFeaturesFor(const Deployment& deployment, const Scope& scope) {
  const Deployment& d = deployment;
  CCTL_CHECK(checkMastersUnderstand(d.operation, d.manifest));
  std::vector<std::string> required = featuresOf(d.inventory, d.manifest);
  if (d.hasHooks() || d.manifest.check) required.emplace_back(protocol::kRunFeature);
  for (const HostConnection* host : scope.targets()) CCTL_CHECK(checkFeatures(*host, required));
  if (d.isStateful() && !scope.handovers.empty())
    for (const HostConnection* host : scope.hosts)
      CCTL_CHECK(checkFeatures(*host, {protocol::kDataCopyFeature}));
  return {};
}

Result<void> checkOtherChanges(const Deployment& deployment, const Scope& scope) {
  const DeployRequest& request = deployment.request;
  if (request.action != "deploy" || scope.desired.spec_digest.empty()) return {};
  const auto changes =
      changesBesideVersion(deployment.operation, deployment.manifest, scope.hosts, scope.context);
  if (!changes) return request.version_only ? Result<void>(fail(changes.error())) : Result<void>();
  if (changes->empty()) return {};
  const std::string text =
      fmt::format("besides the version, this inventory changes: {}", fmt::join(*changes, "; "));
  if (request.version_only)
    return fail(
        Code::kStalePlan,
        "{}: nothing was changed: {}; update your checkout, or deploy without --version-only",
        request.service, text);
  deployment.operation.events.warning(request.service.str(), text);
  return {};
}

Result<void> checkApproved(const Deployment& deployment, const Scope& scope,
                           const DeployOutcome& planned) {
  const DeployRequest& request = deployment.request;
  const std::string& now = scope.desired.version;
  if (request.planned_from &&
      (now != request.version.str() || scope.desired.spec_digest != *request.planned_from))
    return fail(Code::kStalePlan,
                "{}: nothing was changed: {} since the plan was made; make the plan again",
                request.service, now.empty() ? "it was retired" : now + " was deployed");
  return request.approve ? request.approve(planned.planned, planned.plan) : Result<void>();
}

Result<void> checkNotDrained(const Deployment& deployment, const Scope& scope) {
  CCTL_TRY(const std::set<HostName> drained, readDrained(deployment.operation.registers));
  for (const Placed& placed : scope.placement)
    if (drained.contains(placed.host) &&
        std::count(scope.before.begin(), scope.before.end(), placed) == 0)
      return fail(Code::kConflict,
                  "{}: nothing was changed: {} was drained meanwhile; run the same command again",
                  deployment.request.service, placed.host);
  return {};
}

void warnOfHosts(const Deployment& deployment, const Scope& scope) {
  bool has_root_shim = false;
  for (const HostConnection* host : scope.targets()) {
    has_root_shim |= host->hello.uid == 0;
    if (!host->placed && !host->hello.boot_hook_problem.empty())
      deployment.operation.warnOnce(host->name.str(), "services will not start after a reboot: " +
                                                          host->hello.boot_hook_problem);
  }
  if (has_root_shim && deployment.manifest.user.empty() && scope.desired.version.empty())
    deployment.operation.events.warning(
        deployment.request.service.str(),
        "runs as root because its manifest has no `user`; set `user: root` if that is intended");
}

void warnOfData(const Deployment& deployment, const Scope& scope, const DeployOutcome& planned) {
  const Deployment& d = deployment;
  const std::vector<ObservedInstance>& observed = planned.planned.observed;
  if (!d.isStateful()) {
    warnOncePerCommand(d, overlapWarnings(d.manifest, overlappingIn(planned.plan), observed));
    return warnOncePerCommand(
        d, leftDataWarnings(d.manifest, movesBetween(scope.before, scope.placement), observed));
  }
  for (const auto& [id, handover] : scope.handovers)
    if (!handover.copies_data)
      d.operation.warnOnce(id.text(), fmt::format("moves without its data on {}, and starts with "
                                                  "the data directory of its new host as it is",
                                                  handover.from));
}

void warnAfterRollout(const Deployment& deployment, const Scope& scope, const Plan& plan) {
  warnOfDataWrittenAtStop(deployment, scope, overlappingIn(plan));
  const ServiceName& service = deployment.request.service;
  if (scope.context.peers.size() > scope.placement.size() &&
      !movesBetween(scope.before, scope.placement).empty())
    deployment.operation.events.warning(
        service.str(), fmt::format("its other instances still list the old host in `peers`; "
                                   "'clusterctl apply {}' updates them",
                                   service));
}

}  // namespace cctl::ops
