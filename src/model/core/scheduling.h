// How the kernel treats a service's processes when CPUs or memory are short.
#pragma once

#include <optional>
#include <vector>

namespace cctl {

struct Scheduling {
  static constexpr int kHighestCpu = 1023;  // of a cpu_set_t

  std::optional<int> nice{};       // nullopt: that with which the shim was started
  std::vector<int> cpus{};         // sorted; empty: those of the shim
  std::optional<int> oom_score{};  // for oom_score_adj; nullopt: 0
  bool operator==(const Scheduling&) const = default;
};

}  // namespace cctl
