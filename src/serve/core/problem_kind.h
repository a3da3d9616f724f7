// The kinds of problem. docs/reference/problem-kinds.md lists them.
#pragma once

#include <array>
#include <string_view>

namespace cctl::serve {

enum class ProblemKind {
  kNoQuorum,
  kNoLeader,
  kLockedOut,
  kMissingMaster,
  kUndelivered,
  kBrake,
  kFailoverPaused,
  kFailover,
  kInventory,
  kHost,
  kDisk,
  kShim,
  kMachine,
  kRegistry,
  kServiceDown,
  kPrimary,
  kInstance,
  kData,
  kCrashing,
  kCrowded,
  kBlocked,
  kRegistration,
  kBackup,
  kBackupGap,
  kMissedRun,
  kRollout,
  kCanary,
  kCertificate,
  kExpiry,
  kRoute,
  kErrors,
  kDifference,
  kOldShim,
  kOvercommitted,
  kAlert,  // an open one that no other problem explains
};

inline constexpr auto kProblemKindNames = std::to_array<std::string_view>(
    {"no-quorum",       "no-leader",  "locked-out",   "missing-master", "undelivered", "brake",
     "failover-paused", "failover",   "inventory",    "host",           "disk",        "shim",
     "machine",         "registry",   "service-down", "primary",        "instance",    "data",
     "crashing",        "crowded",    "blocked",      "registration",   "backup",      "backup-gap",
     "missed-run",      "rollout",    "canary",       "certificate",    "expiry",      "route",
     "errors",          "difference", "old-shim",     "overcommitted",  "alert"});
static_assert(kProblemKindNames.size() == static_cast<size_t>(ProblemKind::kAlert) + 1);

}  // namespace cctl::serve
