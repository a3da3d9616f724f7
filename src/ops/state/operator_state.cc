#include "ops/state/operator_state.h"

#include <algorithm>

namespace cctl::ops {

OperatorState operatorStateOf(const Desired& desired, const std::vector<Endpoint>& published,
                              int index) {
  if (isStopped(desired, index)) return OperatorState::kStopped;
  return isDrained(published, index) ? OperatorState::kDrained : OperatorState::kInService;
}

const Held* stopOf(const Desired& desired, int index) {
  const auto found = desired.held.find(index);
  return found == desired.held.end() ? nullptr : &found->second;
}

std::set<int> stoppedIndexes(const Desired& desired) {
  std::set<int> indexes;
  for (const auto& [index, stop] : desired.held) indexes.insert(index);
  return indexes;
}

bool isWhollyStopped(const Desired& desired) {
  const auto is_stopped = [&](const auto& one) { return isStopped(desired, one.first); };
  return !desired.placement.empty() && std::ranges::all_of(desired.placement, is_stopped);
}

bool isDrained(const Endpoint& endpoint) { return endpoint.state == EndpointState::kDraining; }

bool isDrained(const std::vector<Endpoint>& published, int index) {
  const Endpoint* endpoint = findEndpoint(published, index);
  return endpoint != nullptr && isDrained(*endpoint);
}

const Endpoint* findEndpoint(const std::vector<Endpoint>& published, int index) {
  const auto found = std::ranges::lower_bound(
      published, index, {}, [](const Endpoint& one) { return one.instance.index; });
  return found != published.end() && found->instance.index == index ? &*found : nullptr;
}

}  // namespace cctl::ops
