#include "ops/plan/unfit_hosts.h"

#include <algorithm>

namespace cctl::ops {

Result<void> checkUnfitHosts(const Planned& planned) {
  const Intent& intent = planned.intent;
  for (const auto& [host, why] : intent.unfit) {
    const Error refusal{why.code,
                        fmt::format("{} was not changed: {}", intent.service(), why.message)};
    CCTL_CHECK(hostsToSkip(intent.policy(),
                           {.errors = {{host, why}}, .refusal = refusal, .has_other_host = true}));
  }
  return {};
}

std::vector<HostName> hostsToChange(const Planned& planned) {
  return hostsOf(renewedBy(planned.plan));
}

// Additions need none, because `scale` places them again.
bool hasOtherHost(const Intent& intent, const Desired& desired, const HostErrors& unfit) {
  return intent.isAddition() || std::ranges::any_of(intent.reachable(), [&](const Placed& one) {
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
