#include "ops/change/bad_hosts.h"

#include <algorithm>

#include "ops/artifacts/stage.h"
#include "ops/change/observe.h"
#include "ops/change/observe_intent.h"
#include "ops/core/observe.h"
#include "ops/plan/unfit_hosts.h"

namespace cctl::ops {
namespace {

// The other processes of its application that the same rollout changes.
std::vector<const Intent*> siblingsOf(const Intent& intent, const Seen& seen) {
  std::vector<const Intent*> siblings;
  for (const auto& [service, one] : seen.services)
    if (one.placement && service != intent.service() && !intent.application.empty() &&
        one.placement->intent.application == intent.application)
      siblings.push_back(&one.placement->intent);
  return siblings;
}

bool isAnyRecovery(Operation& operation, const std::vector<const Intent*>& intents) {
  return std::ranges::any_of(intents, [&](const Intent* one) {
    const Result<Snapshot> snapshot = observeService(operation, one->service(), one->hosts);
    return snapshot && isRecovery(*snapshot, *one);
  });
}

}  // namespace

Result<bool> skipUnfitHosts(Operation& operation, WantedService& wanted, const Seen& seen,
                            const Error& error) {
  const SeenPlacement& placement = *seen.services.at(wanted.service).placement;
  Intent intent = placement.intent;
  const std::vector<const Intent*> siblings = siblingsOf(intent, seen);
  const std::vector<HostConnection*> targets = targetHosts(operation, intent);
  if (targets.empty() || error.code == Code::kCancelled) return fail(error);
  if (error.code == Code::kUnreachable) return fail(withWayPastLostHost(intent.policy(), error));
  const Result<Snapshot> snapshot = observeService(operation, wanted.service, intent.hosts);
  if (!snapshot) return fail(error);
  intent.joins_recovery = isAnyRecovery(operation, siblings);
  intent.is_recovery = isRecovery(*snapshot, intent);
  // An application's recovery goes on without a whole process, unless that one runs its hooks.
  const bool is_dispensable = intent.is_recovery && !siblings.empty() && !wanted.hasHooks() &&
                              operation.runtime().rules().passes_unfit_process;

  // If the policy skips no host with such an error, a second push is of no use.
  UnfitHosts unfit{.errors = {{targets.front()->name, error}},
                   .refusal = error,
                   .has_other_host = intent.isAddition() || targets.size() > 1 || is_dispensable};
  CCTL_CHECK(hostsToSkip(intent.policy(), unfit));
  const std::string spec = intent.setting.spec();
  const auto results = stageOnEach(operation, stagingOf(wanted, placement, spec), targets);
  unfit.errors.clear();
  for (size_t i = 0; i < targets.size(); ++i)
    if (!results[i]) unfit.errors[targets[i]->name] = results[i].error();
  const auto has_fit_host = [&](const Intent* one) {
    return hasOtherHost(*one, seen.desired.at(one->service()), unfit.errors);
  };
  unfit.has_other_host = hasOtherHost(intent, snapshot->desired, unfit.errors) ||
                         (is_dispensable && std::ranges::any_of(siblings, has_fit_host));
  CCTL_TRY(const HostErrors skipped, hostsToSkip(intent.policy(), unfit));
  if (skipped.empty()) return false;
  wanted.unfit.insert(skipped.begin(), skipped.end());
  wanted.joins_recovery = intent.joins_recovery;
  return true;
}

bool leaveOutFailedChecks(const std::vector<InstanceFailure>& failures, Planned& planned) {
  HostErrors errors;
  std::set<HostName> blamed;
  for (const InstanceFailure& one : failures) {
    errors[one.host] = {Code::kFailed, fmt::format("{}: {}", one.host, one.problem)};
    if (!planned.plan.before->down.contains(one.id)) blamed.insert(one.host);
  }
  const size_t passed = hostsToChange(planned).size() - errors.size();
  const Result<HostErrors> skipped =
      hostsToSkip(planned.intent.policy(), {.errors = errors,
                                            .refusal = errors.begin()->second,
                                            .has_other_host = passed > 0,
                                            .checks = UnfitHosts::Checks{blamed.size(), passed}});
  if (skipped) leaveOut(*skipped, planned);
  return skipped.has_value();
}

}  // namespace cctl::ops
