// Finds the edits that the running processes contradict. An update starts no process, so nothing
// else would notice them before the shims end all instances. Pure.
#pragma once

#include <string>
#include <vector>

#include "ops/core/snapshot.h"

namespace cctl::ops {

// One text for each bound that all of the `updated` instances exceed.
std::vector<std::string> findContradictions(const Snapshot& snapshot,
                                            const std::vector<ObservedInstance>& updated);

}  // namespace cctl::ops
