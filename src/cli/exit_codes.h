// The exit codes of clusterctl (clusterctl(1), EXIT STATUS): stable, for scripts.
#pragma once

#include <vector>

#include "base/result.h"
#include "ops/core/propagation.h"
#include "ops/plan/progress.h"

namespace cctl::cli {

enum ExitCode : int {
  kExitOk = 0,
  kExitError = 1,
  kExitFailed = 2,         // a host or an instance failed
  kExitRolledBack = 3,     // failed and rolled back
  kExitUnreachable = 4,    // hosts unreachable, nothing else failed
  kExitPartial = 5,        // roll-back failed, or partly applied
  kExitLocked = 6,         // lock held by another
  kExitStalePlan = 7,      // plan out of date
  kExitNoQuorum = 8,       // the registry cannot decide
  kExitUsage = 64,         // EX_USAGE of sysexits.h
  kExitBadInput = 65,      // EX_DATAERR: inventory, manifest or template
  kExitRefused = 77,       // EX_NOPERM: refused by policy
  kExitInterrupted = 130,  // Ctrl-C
};

// For an error that has changed nothing.
int exitCodeOf(Code code);

// What a command leaves changed if an error ends it after it has begun.
enum class Leaves { kChanges, kChangesUnlessRolledBack };
int exitCodeOf(const Error& error, Leaves leaves);

// For a command that has run to its end: 2 if an instance has failed, or else 4 if a host was
// unreachable.
int failuresExitCode(const std::vector<ops::InstanceFailure>& failures,
                     const std::vector<HostName>& skipped);
// The same for hosts that have failed, and 130 after Ctrl-C.
int errorsExitCode(const ops::HostErrors& errors);
// `code`, unless the command's own work succeeded and its new endpoints did not get through.
int withPropagation(const ops::Propagation& propagation, int code);

}  // namespace cctl::cli
