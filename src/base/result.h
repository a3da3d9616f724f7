// Errors as values: Result<T> is a value or an Error that says where, what, and what to do.
#pragma once

#include <fmt/format.h>

#include <expected>
#include <string>
#include <string_view>
#include <utility>

namespace cctl {

// What kind of failure it is. The command line maps these to its exit codes
// (exitCodeOf in cli/exit_codes.h); nothing else depends on their numbers.
enum class Code {
  kError,           // anything not named below
  kUsage,           // the arguments of a command
  kBadInput,        // inventory, manifest, template: the user's files
  kUnreachable,     // no session to the host, or it ended in the middle
  kTimeout,         // the deadline passed; whether the effect happened is unknown
  kCancelled,       // Ctrl-C
  kConflict,        // compare-and-set: the register moved meanwhile
  kLocked,          // another operation holds the lock
  kStalePlan,       // the fleet changed since the plan was made
  kNoQuorum,        // the registry cannot decide
  kRefused,         // policy: other content under a version, not signed, dependants alive
  kNotFound,        //
  kCorrupt,         // a checksum or format that does not hold
  kUnknownOutcome,  // sent, and no answer: it may or may not have happened
  kNoSpace,         // the disk is full
  kFailed,          // a host or an instance did what was asked and failed
  kRolledBack,      // failed and put back
  kPartial,         // failed and could not be put back
};

// The name of a code as it stands on the wire and in JSON, e.g. "no-quorum".
std::string_view codeName(Code code);
// The inverse; kError for a name this build does not know.
Code codeFromName(std::string_view name);

// A finer reason than the code, for callers that must act on it. Messages are for people only.
// Only kSshLoginFailed is sent over the wire.
enum class Cause {
  kUnspecified,
  kAlreadyExists,     // EEXIST
  kNeedsRoom,         // a host's disk is full, and the message ends with the advice to make room
  kLockLost,          // this command's lease expired or was taken over
  kPortInUse,         // the input is valid, but a port that it needs or drops is in use
  kCommandNotFound,   // the shell on a host did not find a command (exit status 127)
  kShimAbsent,        // no shim is installed on the host
  kShimNotRunning,    // a shim is installed, but no process of it runs
  kShimNotBooted,     // the same since its host booted, so no service runs there either
  kShimSilent,        // a shim took a request, and did not answer in time
  kShimSocketBroken,  // a shim runs, but cannot bind its control socket
  kShimUnusable,      // the login worked, but the shim did not answer or was the wrong one
  kSshRefused,        // the host refused the TCP connection
  kSshLoginFailed,    // sshd answered, but the host key or the login was not accepted
};

struct [[nodiscard]] Error {
  Code code = Code::kError;
  std::string message;
  Cause cause = Cause::kUnspecified;

  // The same failure as the caller sees it: "WHERE: message".
  Error context(std::string_view where) const;
};

template <typename T>
using Result = std::expected<T, Error>;

// return fail(Code::kNotFound, "{}: no such release; add it with …", name);
template <typename... Args>
std::unexpected<Error> fail(Code code, fmt::format_string<Args...> format, Args&&... args) {
  return std::unexpected<Error>(Error{code, fmt::format(format, std::forward<Args>(args)...)});
}

inline std::unexpected<Error> fail(Error error) { return std::unexpected<Error>(std::move(error)); }

// "WHAT: strerror(errno_value)", with kNoSpace for ENOSPC and EDQUOT, kNotFound for ENOENT.
std::unexpected<Error> failErrno(int errno_value, std::string_view what);

}  // namespace cctl

// Assigns the value or returns the error from the enclosing function:
//   CCTL_TRY(auto text, readFile(path));
#define CCTL_CONCAT_(a, b) a##b
#define CCTL_CONCAT(a, b) CCTL_CONCAT_(a, b)
#define CCTL_TRY(target, expression) CCTL_TRY_(CCTL_CONCAT(result_, __LINE__), target, expression)
#define CCTL_TRY_(temporary, target, expression)                        \
  auto temporary = (expression);                                        \
  if (!temporary) return std::unexpected(std::move(temporary).error()); \
  target = std::move(*temporary)
// The same for Result<void>.
#define CCTL_CHECK(expression) CCTL_CHECK_(CCTL_CONCAT(check_, __COUNTER__), expression)
#define CCTL_CHECK_(temporary, expression)                  \
  do {                                                      \
    if (auto temporary = (expression); !temporary)          \
      return std::unexpected(std::move(temporary).error()); \
  } while (false)
