// What is wrong with hosts: looked at, then judged. The judging is pure; its words are the command
// line's.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/build.h"
#include "ops/core/operation.h"
#include "ops/state/registry_care.h"
#include "protocol/containers.h"
#include "protocol/diagnostics.h"
#include "protocol/instances.h"

namespace cctl::ops {

// What a look at one host showed.
struct HostExam {
  HostName host;
  std::optional<Error> error;  // the host, or its shim, cannot be used; nothing below is set
  protocol::HelloReply hello;
  std::optional<protocol::DoctorReply> reply;  // nullopt: its shim knows no such request yet
  std::vector<protocol::InstanceStatus> instances;
  std::set<std::string> users;  // of those that manifests name, the ones that it has
  Millis clock_ahead{0};        // its clock against ours
  Millis clock_doubt{0};        // half the round trip: no better known than this
  bool lacks_proxy = false;     // it is an ingress host without HAProxy
  std::string outdated_proxy;   // the version of its HAProxy, if that is too old
  protocol::ContainerTrialReply containers{};
  std::map<std::string, protocol::DiskRoom> room{};  // of the nearly full disks, by path
  std::vector<std::string> closed_ports{};           // see checkFromOutside()
};

// Blocks until every host has been looked at or has failed. Changes nothing anywhere.
std::vector<HostExam> examineHosts(HostPool& fleet, const std::vector<HostName>& hosts,
                                   const CancelToken* cancel);

enum class Trouble {
  kUnreachable,      // detail: the error
  kNoShim,           // detail: the error
  kShimRefuses,      // detail: the error
  kGivenUp,          // names: the instance; detail: why it is not started any more
  kKeepsEnding,      // names: the instance; detail: why it does not run now
  kBrokenLink,       // detail: why nothing could start the shim again
  kOldShim,          // detail: its build
  kNoRegistry,       // of a registry host; detail: why
  kOtherDisk,        // of a member of the registry; detail: why
  kNoQuorum,         // of no host: the registry's; detail: why
  kRegistryLost,     // of no host: by every member; detail: the error
  kOtherMembers,     // of no host: others than the inventory says; detail: who and who
  kMembersChanging,  // of no host; detail: the epoch
  kNoBootHook,       // detail: why
  kBadBootHook,      // names: what kind; detail: why it will not work
  kLogoutRisk,       // detail: the cause and its remedy
  kDiskFull,     // detail: its path; amount: bytes free, limit: of how many; names: what fills it
  kInodesFull,   // the same in files
  kClockAhead,   // amount: milliseconds
  kClockBehind,  // the same
  kCoresLost,    // detail: core_pattern; names: services that want cores
  kCoresOverwritten,  // the same
  kCoresPiped,        // the same
  kCoresLimited,      // names: services that want larger cores; limit: bytes
  kPortsOverlap,      // detail: ip_local_reserved_ports; amount, limit: ip_local_port_range
  kLimitsIgnored,     // names: services with limits on memory or processors; detail: why
  kTooManyFiles,      // names: services; amount: what is asked for, limit: what may be had
  kLimitTooHigh,      // names: services; detail: which; limit: what may be had
  kCannotBecome,      // names: services that name another user; detail: whom the shim runs as
  kNoUser,            // names: services that name a user whom the host lacks; detail: the user
  kNotRoot,           // become: sudo, but the shim is not root; detail: whom it runs as
  kNoProxy,           // an ingress host lacks HAProxy, or has the old version in `detail`
  kNoRestic,          // names: services with `backup` that may run there
  kNoBackup,          // of no host; names: stateful services that do not set `backup`
  kEmptyBackup,       // names: instances
  kOldDefaults,       // names: services with a generation from before 0.6.0; detail: a command
  kContainers,        // detail: what a trial start showed, in the shim's words
  kExposedPort,       // detail: the problem and its remedy
  kClosedPort,        // the same
  kProblem,  // of the common list; names: its subject and the next command; detail: its cause
  kDamaged,  // detail: what, in the shim's words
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
};

// A nearly full disk is no longer only a warning once this share is used.
constexpr uint64_t kFullPercent = 97;
// A clock that is certainly more than this off.
constexpr Millis kClockWarn{1'000}, kClockBad{5'000};

// In the order of the enumeration. `build` is clusterctl's own.
std::vector<Finding> findTroubles(const Inventory& inventory, const HostExam& exam,
                                  const Build& build);
// What is wrong with the registry as a whole, and with those of its members that are among `hosts`
// beyond what a look at the host shows.
std::vector<Finding> findRegistryTroubles(const Inventory& inventory,
                                          const Result<RegistryReport>& registry,
                                          const std::vector<HostName>& hosts);

std::vector<Finding> findMissingBackups(const Inventory& inventory);

}  // namespace cctl::ops
