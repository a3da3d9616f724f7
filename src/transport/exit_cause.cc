#include "transport/exit_cause.h"

namespace cctl::ssh {

Cause causeOfExit(int exit_status, std::string_view error_output) {
  constexpr int kNotFoundStatus = 127;  // POSIX.1, Shell Command Language, 2.8.2
  // These phrases are protocol. A relay reports its diagnosis only as text, and an upgrade
  // meets the relay of any earlier release.
  constexpr std::string_view kSocketBroken = ", but nobody can talk to it: ";
  constexpr std::string_view kNotRunning = "; no shim runs there";
  constexpr std::string_view kNotBooted = ", and none has since the host booted";

  if (exit_status == kNotFoundStatus) return Cause::kCommandNotFound;
  if (error_output.contains(kSocketBroken)) return Cause::kShimSocketBroken;
  if (error_output.contains(kNotBooted)) return Cause::kShimNotBooted;
  if (error_output.contains(kNotRunning)) return Cause::kShimNotRunning;
  return Cause::kUnspecified;
}

}  // namespace cctl::ssh
