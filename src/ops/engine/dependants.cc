#include "ops/engine/dependants.h"

#include "model/config/dependency_graph.h"
#include "ops/advice/remedies.h"
#include "ops/core/operation.h"
#include "ops/effects/name_push.h"
#include "ops/engine/transaction.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

constexpr Millis kWaitForDependent{30'000};

// A restart must not undo a stop without a quorum, and the new process looks up other services.
Result<void> prepareRestarts(Operation& operation, Lease& lease) {
  const ServiceName service(lease.service());
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  const std::vector<HostName> hosts = hostsOf(placementOf(service, desired));
  CCTL_CHECK(recordAndPublish(operation, lease, hosts));
  CCTL_CHECK(pushMissingNames(operation, hosts));
  return {};
}

Result<void> resultOfFollowing(const Result<Reconciled>& done) {
  return done.and_then(
      [](const Reconciled& it) { return it.followed ? it.followed->result : Result<void>(); });
}

std::string notFollowedText(const std::string& instances, const std::string& cause) {
  return fmt::format(
      "was not brought up to date with new endpoints, the next command tries again{}{}: {}",
      instances.empty() ? "" : " with ", instances, cause);
}

void warnOfOldEndpoints(Operation& operation, const Placed& placed, const Error& error) {
  const std::string text =
      "still has the old endpoints, the next command that reaches it brings it up to date: " +
      withoutHost(placed.host, error.message);
  if (error.code == Code::kUnreachable)
    return warnOfUnreachable(operation, placed.host, fmt::format("{}: {}", placed.instance, text));
  operation.events.warning(placed.instance.text(), text);
}

// The deployed specs are unknown, so the inventory says which services are concerned.
void warnOfUnchecked(Operation& operation, const ServiceName& service, const Error& cause) {
  for (const ServiceName& name : directDependants(operation.inventory().services, service)) {
    const Result<Desired> desired = readDesired(operation.registers, name);
    if (desired && desired->placement.empty()) continue;
    operation.warnOnce(
        name.str(),
        notFollowedText(desired ? foldNames(instancesOf(placementOf(name, *desired))) : "",
                        cause.code == Code::kCancelled ? "interrupted" : cause.message));
  }
}

}  // namespace

RepairPolicy followPolicy(const Reaction& reaction) {
  const bool restarts = reaction.action == OnChange::kRestart;
  RepairPolicy policy{{{Wrong::kStaleRendering}},
                      restarts ? "on-change restart" : "on-change reload"};
  policy.details = {.renderings = reaction};
  if (restarts) policy.on_locked = prepareRestarts;
  if (reaction.why == Why::kLookedFor) return policy;  // the holder of a lock does it at its end
  if (restarts) policy.holder_wait = kWaitForDependent;
  // The instances that serve during another operation must still know where to go.
  policy.signals_unlocked = !restarts;
  return policy;
}

bool reportFollowing(Operation& operation, const ServiceName& service, Why why,
                     const Result<Reconciled>& done) {
  bool is_unfit = false;
  const Reconciled seen = done.value_or(Reconciled());
  for (const Drift& one : seen.remaining)
    if (one.kind == Wrong::kStaleRendering && !one.is_repairable) {
      is_unfit = true;
      if (operation.reported->isNew("cannot render " + service.str()))
        operation.events.warning(one.subject(), withRemedies(one.problem, one.remedies));
    }
  for (const auto& [placed, error] : seen.details.renderings.unknown)
    if (error.code != Code::kBadInput && (why != Why::kLookedFor || error.code == Code::kCancelled))
      warnOfOldEndpoints(operation, placed, error);
  const Result<void> result = resultOfFollowing(done);
  if (result || (result.error().code == Code::kLocked && why == Why::kLookedFor)) return is_unfit;
  const std::string& cause = result.error().message;
  operation.events.warning(
      service.str(),
      seen.followed && seen.followed->behind.empty()
          ? "has the new endpoints, and was not seen ready with them: " + cause
          : notFollowedText(seen.followed ? foldNames(seen.followed->behind) : "", cause));
  return !waitsForNext(result.error().code);
}

Result<void> reconfigureDependents(Operation& operation, const ServiceName& service, Why cause) {
  const Result<const ServiceMap*> deployed = servicesAsDeployed(operation);
  if (!deployed) {
    warnOfUnchecked(operation, service, deployed.error());
    return fail(deployed.error());
  }
  const ServiceMap* services = *deployed;
  // Restarts come last: they are changes themselves, and a service that depends on both would
  // follow this change as its `on_change` says for the other.
  for (const OnChange action : {OnChange::kNone, OnChange::kReload, OnChange::kRestart})
    for (const ServiceName& name : directDependants(*services, service)) {
      if (actionFor(services->at(name), service) != action) continue;
      Why why = cause;
      if (cause == Why::kRollback)
        why =
            services->at(name).default_on_change.contains(service) ? Why::kChanged : Why::kProposed;
      const Result<Reconciled> done =
          observeAndReconcile(operation, name, followPolicy({action, why}));
      if (const Result<void> result = resultOfFollowing(done);
          !result && why == Why::kProposed && !waitsForNext(result.error().code))
        return fail(Code::kFailed,
                    "{} does not run with the new endpoints: {}\n  Fix that, or stop it to go on "
                    "without it",
                    name, result.error().message);
      reportFollowing(operation, name, why, done);
    }
  return {};
}

}  // namespace cctl::ops
