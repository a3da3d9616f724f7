// How many instances a host starts at the same time. More would share its CPUs, and could miss
// their `start_timeout` together.
#pragma once

#include <algorithm>
#include <cstddef>

namespace cctl {

// `cpus` is 0 if it is unknown.
constexpr size_t startsAtOnce(int cpus) { return static_cast<size_t>(std::clamp(cpus / 2, 1, 4)); }

}  // namespace cctl
