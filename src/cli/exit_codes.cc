#include "cli/exit_codes.h"

namespace cctl::cli {

int exitCodeOf(Code code) {
  switch (code) {
    case Code::kUsage:
      return kExitUsage;
    case Code::kBadInput:
      return kExitBadInput;
    case Code::kUnreachable:
      return kExitUnreachable;
    case Code::kLocked:
      return kExitLocked;
    case Code::kStalePlan:
      return kExitStalePlan;
    case Code::kNoQuorum:
      return kExitNoQuorum;
    case Code::kCancelled:
      return kExitInterrupted;
    case Code::kFailed:
      return kExitFailed;
    case Code::kRolledBack:
      return kExitRolledBack;
    case Code::kPartial:
      return kExitPartial;
    case Code::kRefused:
      return kExitRefused;
    case Code::kError:
    case Code::kTimeout:
    case Code::kConflict:
    case Code::kNotFound:
    case Code::kCorrupt:
    case Code::kUnknownOutcome:
    case Code::kNoSpace:
      break;
  }
  return kExitError;
}

int exitCodeOf(const Error& error, Leaves leaves) {
  if (error.code == Code::kCancelled) return kExitInterrupted;
  const bool is_undone =
      error.code == Code::kRolledBack && leaves == Leaves::kChangesUnlessRolledBack;
  return is_undone ? kExitRolledBack : kExitPartial;
}

int failuresExitCode(const std::vector<ops::InstanceFailure>& failures,
                     const std::vector<HostName>& skipped) {
  for (const ops::InstanceFailure& failure : failures)
    if (!failure.unreachable || failure.exceeds_budget) return kExitFailed;
  return failures.empty() && skipped.empty() ? kExitOk : kExitUnreachable;
}

int errorsExitCode(const ops::HostErrors& errors) {
  if (errors.empty()) return kExitOk;
  const Code code = ops::codeOf(errors);
  return code == Code::kCancelled || code == Code::kUnreachable ? exitCodeOf(code) : kExitFailed;
}

int withPropagation(const ops::Propagation& propagation, int code) {
  if (code != kExitOk) return code;
  if (propagation.hasFailed()) return kExitFailed;
  return propagation.unpushed.empty() ? kExitOk : kExitPartial;
}

}  // namespace cctl::cli
