// The lock of a shim's ROOT, and what its holder writes into it.
#pragma once

#include <string>
#include <string_view>

#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

// In the file of the lock, from whoever left by order: the standby is not to begin another.
inline constexpr std::string_view kLeaves = "it was ordered to leave";

// What a supervisor says by --ready-fd when it runs, but nobody can talk to it; the reason follows.
inline constexpr std::string_view kDeaf = "deaf: ";

// The lock that makes a shim the only one of its ROOT. kLocked when it is held, or with `wait` once
// it is free: a standby, for systemd, which knows of no other shim than its own. kCancelled when
// the shim that it waited for left by order.
[[nodiscard]] Result<Fd> lockRoot(const std::string& root, bool wait);
// Who holds it, as it wrote into the file of the lock. Pid 0: nobody.
struct RunningShim {
  int pid = 0;
  int anchor = 0;
  std::string version;
  std::string digest;
  std::string deaf;  // why nobody can talk to it; empty: one can
};
RunningShim runningShimFacts(const std::string& root);
int runningShim(const std::string& root);
// Only while no shim runs. False if that is unknown.
bool lastShimRanBeforeBoot(const std::string& root);

// Writes this process's facts into the lock's file and its public copy, for runningShimFacts().
void tellFacts(const std::string& root, const Fd& lock, int anchor, const std::string& digest,
               const std::string& deaf);

}  // namespace cctl::shim
