#include "shim/decide/boot_order.h"

#include <algorithm>

namespace cctl::shim {
namespace {

// A boot resets the backoff, so any memory of it shows a failure since then. A first start also
// passes through kClearing, if `pre_start` has left a process behind.
bool isOnFirstStart(const BootingInstance& one) {
  const Phase phase = one.state.phase;
  return (phase == Phase::kPreparing || phase == Phase::kPreStart || phase == Phase::kClearing ||
          phase == Phase::kStarting) &&
         one.record.backoff == BackoffMemory{} && !one.spec.schedule && !one.lacks_data;
}

}  // namespace

BootRules::BootRules(std::vector<BootingInstance> instances) : instances_(std::move(instances)) {
  RunningServices direct;
  for (const BootingInstance& one : instances_)
    direct[one.spec.service].merge(servicesInNeeds(one.spec.needs));
  indirect_ = withIndirectDependencies(direct);
}

std::vector<AwaitedInstance> BootRules::awaitedBy(const protocol::GenerationSpec& spec) const {
  const std::set<std::string> needed = servicesInNeeds(spec.needs);
  std::vector<AwaitedInstance> awaited;
  for (const BootingInstance& one : instances_) {
    const std::set<std::string>& behind = indirect_.at(one.spec.service);
    if (!needed.contains(one.spec.service) || behind.contains(spec.service) || !isOnFirstStart(one))
      continue;
    Millis limit = one.spec.start_timeout;
    for (const BootingInstance& other : instances_)
      if (behind.contains(other.spec.service) && !other.spec.schedule)
        limit = std::max(limit, other.spec.start_timeout);
    awaited.push_back({{one.spec.service, one.spec.index}, limit});
  }
  return awaited;
}

}  // namespace cctl::shim
