// How a signer's removal that has not reached the masters changes the exit code of a command.
#pragma once

#include "cli/exit_codes.h"
#include "ops/masters/signer_drift.h"

namespace cctl::cli {

// While the masters are unreachable, "retry later" is the right advice, so that code stays.
inline int withRevokedKey(ops::RevokedKey key, int exit_code) {
  const bool fails = (exit_code == kExitOk && key != ops::RevokedKey::kNone) ||
                     (exit_code == kExitUnreachable && key == ops::RevokedKey::kAccepted);
  return fails ? kExitFailed : exit_code;
}

}  // namespace cctl::cli
