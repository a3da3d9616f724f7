#include "ops/plan/unfit_hosts.h"

#include <algorithm>

namespace cctl::ops {

bool mayLeaveOut(const Error& why, bool is_recovery, bool skips_unfit) {
  if (why.code == Code::kCancelled || why.code == Code::kUnreachable) return false;
  const bool is_refusal = why.code == Code::kRefused || why.code == Code::kBadInput;
  return is_recovery || (skips_unfit && !is_refusal);
}

Result<void> checkMayLeaveOut(const Planned& planned) {
  for (const auto& [host, why] : planned.intent.unfit)
    if (!mayLeaveOut(why, planned.plan.is_recovery, planned.intent.skips_unfit))
      return fail(why.code, "{} was not changed: {}\n{}", planned.intent.service(), why.message,
                  kAdviceOnUnfitHost);
  return {};
}

std::vector<HostName> hostsToChange(const Planned& planned) {
  return hostsOf(renewedBy(planned.plan));
}

// Additions need none, because `scale` places them again.
bool hasOtherHost(const Intent& intent, const Desired& desired, const HostErrors& unfit) {
  return intent.only_adds || std::ranges::any_of(intent.reachable(), [&](const Placed& one) {
           return !unfit.contains(one.host) && !isStopped(desired, one.instance.index);
         });
}

void leaveOut(const HostErrors& unfit, Planned& planned) {
  Intent& intent = planned.intent;
  intent.unfit.insert(unfit.begin(), unfit.end());
  for (const Placed& one : intent.instances)
    if (unfit.contains(one.host))
      std::erase_if(planned.snapshot.compared,
                    [&](const ObservedInstance& seen) { return seen.id == one.instance; });
  planned.plan = planChange(planned.snapshot, intent);
}

std::vector<InstanceFailure> failuresOnUnfitHosts(const Planned& planned) {
  std::vector<InstanceFailure> failures;
  for (const auto& [id, host] : planned.intent.instances)
    if (const auto why = planned.intent.unfit.find(host);
        why != planned.intent.unfit.end() && !isStopped(planned.snapshot.desired, id.index))
      failures.push_back(failureOf(id, host, why->second));
  return failures;
}

}  // namespace cctl::ops
