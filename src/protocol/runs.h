// One-off runs: deploy hooks and `clusterctl run` (PROTOCOL.md, "One-off runs").
//
// Both requests stream the output as data frames. The first byte of each frame is kRunStdout or
// kRunStderr, and the rest is output. An empty item arrives every 10 s. The reply is a RunResult.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "protocol/declare.h"
#include "protocol/generation_spec.h"

namespace cctl::protocol {

constexpr char kRunStdout = 'O';
constexpr char kRunStderr = 'E';

struct TerminalSize {
  int rows = 0;
  int columns = 0;
  bool operator==(const TerminalSize&) const = default;
};
struct RunTerminal {
  TerminalSize size;
  std::string type;  // for TERM
  bool operator==(const RunTerminal&) const = default;
};

struct RunRequest {
  // 1 to 128 letters, digits and "._-+", not starting with a dot; unique within the service. If a
  // detached run has this ID already, the request awaits it and starts nothing.
  std::string id;
  // Supplies the release, user, environment, rlimits and config. The generation need not be
  // allocated, and its number may be 0. The run gets its own conf and run directories: the shim
  // replaces the generation's paths with them in `argv`, the environment and the config.
  GenerationSpec spec;
  std::vector<std::string> argv;  // empty: the spec's program, with the entry point of its image
  Millis timeout{0};              // 0: none
  // A detached run outlives the connection and the shim, and its result is stored. Its stderr is
  // merged into stdout. Any other run ends when its request is cancelled.
  bool detached = false;
  Caller caller;
  // Only for a run that is not detached. Its first data frame then has no bytes, and says that it
  // takes a RunInputRequest. A terminal also has all of its output.
  bool input = false;
  std::optional<RunTerminal> terminal{};
  // The command joins the running process of `spec.generation`, and has that generation's settings
  // and files. `spec` then only names it.
  bool inside = false;
  bool watches_input = false;  // without `input`: the result says whether the command tried to read
};

// Sends a run its input, in data frames. Each empty item from the shim allows kRunInputCredit more
// bytes. So the connection never waits for a command that does not read, and a cancel gets through.
// Only an end frame ends the input: without it, the command is stopped before it sees an end.
// The reply, Empty, comes once the command can read all. kNotFound if the run has ended or has
// closed its input.
struct RunInputRequest {
  std::string service;
  std::string id;
};
constexpr size_t kRunInputCredit = 512U << 10U;

// Resizes a run's terminal. The reply is Empty, or kNotFound if the run has ended.
struct RunResizeRequest {
  std::string service;
  std::string id;
  TerminalSize size;
};

// Starts a run of a scheduled job at once. The instance's status has the result.
struct JobRunRequest {
  InstanceRef instance;
  Caller caller;
  std::vector<std::string> arguments{};  // are appended to the job's own, for this run
};
struct JobRunReply {
  WallTime started{};
};

// Streams a detached run's output from the start. kNotFound if the run never started on this host.
struct RunAwaitRequest {
  std::string service;
  std::string id;
};

// kLost: the run ended without a result, for example because the host rebooted.
enum class RunEnd { kExited, kSignaled, kTimedOut, kLost };
struct RunResult {
  RunEnd end = RunEnd::kLost;
  int exit_status = 0;  // for kExited; 127 if the command could not be executed
  int signal = 0;       // for kSignaled
  Millis took{0};
  std::vector<std::string> last_lines;  // of a detached run, oldest first, at most 50
  bool tried_input = false;             // see RunRequest::watches_input

  bool succeeded() const { return end == RunEnd::kExited && exit_status == 0; }
};

CCTL_DECLARE_REQUEST(RunRequest);
CCTL_DECLARE_REQUEST(RunAwaitRequest);
CCTL_DECLARE_REQUEST(RunInputRequest);
CCTL_DECLARE_REQUEST(RunResizeRequest);
CCTL_DECLARE_REQUEST(JobRunRequest);
CCTL_DECLARE_REPLY(JobRunReply);
CCTL_DECLARE_REPLY(RunResult);

}  // namespace cctl::protocol
