// What an operator wants for an instance. A stop is stored in `desired/S`, and a drain in the state
// of the instance's endpoint. Pure.
#pragma once

#include <set>
#include <vector>

#include "ops/state/records.h"

namespace cctl::ops {

enum class OperatorState { kInService, kStopped, kDrained };

// `published` is sorted by index. An instance that is both stopped and drained counts as stopped.
OperatorState operatorStateOf(const Desired& desired, const std::vector<Endpoint>& published,
                              int index);

// Who has stopped the instance, and when. Null if it is not stopped.
const Held* stopOf(const Desired& desired, int index);
inline bool isStopped(const Desired& desired, int index) {
  return stopOf(desired, index) != nullptr;
}
std::set<int> stoppedIndexes(const Desired& desired);
// Whether the service has instances, and all of them are stopped.
bool isWhollyStopped(const Desired& desired);

bool isDrained(const Endpoint& endpoint);
bool isDrained(const std::vector<Endpoint>& published, int index);
// Null if the instance has no endpoint.
const Endpoint* findEndpoint(const std::vector<Endpoint>& published, int index);

}  // namespace cctl::ops
