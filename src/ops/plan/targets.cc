#include "ops/plan/targets.h"

#include <algorithm>

#include "ops/serving/serving.h"

namespace cctl::ops {
namespace {

bool isCanary(const Desired& desired, int index) {
  return desired.targets.open && desired.targets.open->canaries.contains(index);
}

// For what an older build wrote. A spec that the registry does not know may be newer than it.
bool hasReplacedSpec(const Desired& desired, const protocol::InstanceStatus& status) {
  return desired.rolling_to.empty() && status.spec_digest != desired.spec_digest &&
         (std::ranges::count(desired.replaced, status.spec_digest) > 0 ||
          std::ranges::count(desired.replaced, status.version) > 0 ||
          std::ranges::count(desired.good, status.spec_digest, &GoodSpec::spec) > 0);
}

}  // namespace

RolloutTarget deployedTarget(const Desired& desired) {
  return {desired.version, desired.spec_digest, desired.targets.values.value_or("")};
}

RolloutTarget targetOf(const Desired& desired, int index) {
  return isCanary(desired, index) ? desired.targets.open->target : deployedTarget(desired);
}

bool areTargetsKnown(const Desired& desired) {
  return desired.rolling_to.empty() || (restsAtCanary(desired) && desired.targets.open);
}

std::string stagedRevision(const Desired& desired) {
  return desired.targets.open ? desired.targets.open->target.values : "";
}

bool isBehind(const Desired& desired, const HostName& host,
              const protocol::InstanceStatus& status) {
  if (!desired.targets.values)
    return desired.left_on.contains(host.str()) && hasReplacedSpec(desired, status);
  return desired.targets.behind.contains(status.index) && !isCanary(desired, status.index);
}

bool wasPassedByRecovery(const Desired& desired, int index) {
  return desired.targets.recovery_keeps && !isOpen(desired) &&
         desired.targets.failed.contains(index);
}

bool canSparePassed(const Snapshot& snapshot) {
  const TargetRecord& targets = snapshot.desired.targets;
  std::set<InstanceId> serving = findServing(snapshot);
  for (const int index : targets.behind) serving.erase({snapshot.service, index});
  return !serving.empty() && 2 * serving.size() >= countWanted(snapshot) &&
         std::ssize(serving) >= targets.recovery_keeps.value_or(0);
}

bool awaitsFirstStart(const Desired& desired, int index) {
  return desired.targets.behind.contains(index) && !desired.targets.failed.contains(index) &&
         desired.placement.contains(index) &&
         !desired.left_on.contains(desired.placement.at(index));
}

bool needsRenewal(const Desired& desired, const HostName& host,
                  const protocol::InstanceStatus* status) {
  if (desired.spec_digest.empty()) return false;
  if (status == nullptr) return true;
  if (status->wanted && !status->awaits_data) return false;
  return desired.targets.values ? isBehind(desired, host, *status)
                                : hasReplacedSpec(desired, *status);
}

RolloutTarget targetAfterLoss(const Snapshot& snapshot, int index,
                              const std::map<std::string, std::string>& seen) {
  const Desired& desired = snapshot.desired;
  const Endpoint* published = snapshot.endpointOf(index);
  if (areTargetsKnown(desired) || published == nullptr ||
      published->version.str() == desired.version)
    return targetOf(desired, index);
  const OpenChange open = openChangeOf(desired);
  if (open.record)
    return published->version == open.version ? open.record->target : targetOf(desired, index);
  const auto spec = seen.find(published->version.str());
  return spec == seen.end() || spec->first != open.version.str()
             ? deployedTarget(desired)
             : RolloutTarget{spec->first, spec->second};
}

}  // namespace cctl::ops
