#include "ops/change/bad_hosts.h"

#include "ops/artifacts/specs.h"
#include "ops/artifacts/stage.h"
#include "ops/change/observe.h"
#include "ops/change/observe_intent.h"
#include "ops/core/observe.h"
#include "ops/plan/recovery_budget.h"
#include "ops/plan/unfit_hosts.h"

namespace cctl::ops {

Result<HostErrors> findUnfitHosts(Operation& operation, const WantedService& wanted,
                                  const SeenPlacement& placement, Error error) {
  const Intent& intent = placement.intent;
  const std::vector<HostConnection*> targets = targetHosts(operation, intent);
  if (!mayLeaveOut(error, true, true) ||
      (!intent.only_adds && (intent.isMove() || targets.size() < 2)))
    return fail(error);
  const Result<Snapshot> snapshot = observeService(operation, wanted.service, intent.hosts);
  if (!snapshot) return fail(error);
  const bool is_recovery = isRecovery(*snapshot, intent);
  if (!mayLeaveOut(error, is_recovery, intent.skips_unfit)) {
    if (mayLeaveOut(error, false, true))
      error.message += error.message.ends_with(kAdviceOnFullHost)
                           ? "; or add --skip-unreachable to go on without that host"
                           : fmt::format("\n{}", kAdviceOnUnfitHost);
    return fail(error);
  }
  const std::string spec = intent.setting.spec();
  const auto results = stageOnEach(operation, stagingOf(wanted, placement, spec), targets);
  HostErrors unfit;
  for (size_t i = 0; i < targets.size(); ++i) {
    if (results[i]) continue;
    if (!mayLeaveOut(results[i].error(), is_recovery, intent.skips_unfit)) return fail(error);
    unfit[targets[i]->name] = results[i].error();
  }
  if (!hasOtherHost(intent, snapshot->desired, unfit)) return fail(error);
  return unfit;
}

bool leaveOutFailedChecks(const std::vector<InstanceFailure>& failures, Planned& planned) {
  if (!planned.plan.is_recovery) return false;
  HostErrors unfit;
  std::set<HostName> blamed;
  for (const InstanceFailure& one : failures) {
    unfit[one.host] = {Code::kFailed, fmt::format("{}: {}", one.host, one.problem)};
    if (!planned.plan.before->down.contains(one.id)) blamed.insert(one.host);
  }
  const size_t passed = hostsToChange(planned).size() - unfit.size();
  if (passed == 0 || blamesProgram(blamed.size(), passed)) return false;
  leaveOut(unfit, planned);
  return true;
}

}  // namespace cctl::ops
