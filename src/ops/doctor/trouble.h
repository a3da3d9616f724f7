// What `doctor` finds on a host or in the registry. `status` reports the problems of services; this
// folder has those that a host would cause later, such as a full disk or a missing boot hook.
//
// 1. queries/doctor.h asks each host for its facts. container_trial.h also starts a container
//    there.
// 2. Pure functions turn the facts into findings, each with a kind from this file
//    (distribution_findings.h, port_overlaps.h).
// 3. remedies_host.h gives each kind its advice.
// 4. The command line words them.
//
// `doctor` repairs nothing. A new finding is a new kind here, the function that finds it, and its
// remedy.
#pragma once

#include "base/result.h"
#include "model/config/inventory.h"
#include "ops/advice/next_step.h"

namespace cctl::ops {

enum class Trouble {
  kUnreachable,        // detail: the error
  kNoShim,             // detail: the error
  kShimRefuses,        // detail: the error
  kBrokenLink,         // detail: why nothing could start the shim again
  kOldShim,            // detail: its build
  kNoRegistry,         // of a registry host; detail: why
  kOtherDisk,          // of a member of the registry; detail: why
  kQuorumInOneDomain,  // of no host; detail: such as "rack a"
  kNoQuorum,           // of no host: the registry's; detail: why
  kRegistryLost,       // of no host: by every member; detail: the error
  kEtcd,               // of no host; detail: the error
  kOtherMembers,       // of no host: others than the inventory says; detail: who and who
  kMembersChanging,    // of no host; detail: the epoch
  kNoBootHook,         // detail: why
  kBadBootHook,        // names: what kind; detail: why it will not work
  kLogoutRisk,         // detail: the cause and its remedy
  kDiskFull,     // detail: its path; amount: bytes free, limit: of how many; names: what fills it
  kInodesFull,   // the same in files
  kClockAhead,   // amount: milliseconds
  kClockBehind,  // the same
  kCoresLost,    // detail: core_pattern; names: services that want cores
  kCoresOverwritten,  // the same
  kCoresPiped,        // the same
  kCoresLimited,      // names: services that want larger cores; limit: bytes
  kCollectorLimit,    // the same; detail: the collector
  kPortsOverlap,      // detail: the ports to reserve; amount, limit: ip_local_port_range
  kFixedPortOverlap,  // the same; names: the ports
  kReplacedLibrary,   // names: one instance; detail: the files
  kRemoveIpc,         // names: instances; detail: their user
  kSwapped,           // names: one instance; amount: bytes in swap, limit: limits.memory
  kFapolicyd,
  kNoSandbox,      // names: services that lack it there; detail: why
  kLimitsIgnored,  // names: services with limits on memory or processors; detail: why
  kTooManyFiles,   // names: services; amount: what is asked for, limit: what may be had
  kLimitTooHigh,   // names: services; detail: which; limit: what may be had
  kCannotBecome,   // names: services that name another user; detail: whom the shim runs as
  kNoUser,         // names: services that name a user whom the host lacks; detail: the user
  kNotRoot,        // become: sudo, but the shim is not root; detail: whom it runs as
  kNoProxy,        // an ingress host lacks HAProxy, or has the old version in `detail`
  kProxyFlaw,      // detail: a fault of its HAProxy version that visitors can meet
  kNoRestic,       // names: services with `backup` that may run there
  kNoBackup,       // of no host; names: stateful services that do not set `backup`
  kEmptyBackup,    // names: instances
  kContainers,     // detail: what a trial start showed, in the shim's words
  kExposedPort,    // detail: the problem and its remedy
  kClosedPort,     // the same
  kProblem,        // of the common list; names: its subject; detail: its cause
  kDamaged,        // detail: what, in the shim's words
};

enum class Level { kWarning, kBad };

struct Finding {
  HostName host;  // empty: of the whole cluster
  Trouble trouble;
  Level level = Level::kWarning;
  std::string detail;
  std::vector<std::string> names;
  uint64_t amount = 0;
  uint64_t limit = 0;
  Cause cause = Cause::kUnspecified;  // of the error in `detail`
  Remedies next{};                    // if its source has chosen them; see forFinding()
};

}  // namespace cctl::ops
