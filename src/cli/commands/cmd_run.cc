// run
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/typed_time.h"
#include "cli/command.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/terminal/console.h"
#include "cli/terminal/output.h"
#include "ops/commands/run.h"

namespace cctl::cli {
namespace {

struct OneOffOptions {
  std::string service, version, host;
  std::vector<std::string> command;
  bool inside = false;
  bool tty = false;
  bool forwards_stdin = false;
};

Result<ops::RunCommandRequest> oneOffRequest(Context& context, const OneOffOptions& options) {
  ops::RunCommandRequest request;
  CCTL_TRY(const Target target, asUsage(parseTarget(options.service)));
  if (target.index && !options.inside)
    return fail(Code::kUsage,
                "only --inside takes an instance; name a service, and a host with --host");
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const std::vector<ServiceName> processes, inventory->processes(target.service.str()));
  request.inside = options.inside;
  request.index = target.index;
  request.service = processes.front();
  if (!options.version.empty()) {
    CCTL_TRY(request.version, asUsage(parseVersion(options.version)));
  }
  if (!options.host.empty()) {
    CCTL_TRY(const Host* host, inventory->host(options.host));
    request.host = host->name;
  }
  if (!context.globals().timeout.empty()) {
    const auto timeout = parseTypedDuration(context.globals().timeout);
    if (!timeout) return fail(Code::kUsage, "--timeout: {}", timeout.error().message);
    request.timeout = *timeout;
  }
  request.command = options.command;
  request.dry_run = context.globals().dry_run;
  return request;
}

// A loop such as `while read` has consumed part of its file, and keeps the rest.
bool isInputUnreadFile() {
  struct stat info{};
  return ::fstat(STDIN_FILENO, &info) == 0 && S_ISREG(info.st_mode) && info.st_size > 0 &&
         ::lseek(STDIN_FILENO, 0, SEEK_CUR) == 0;
}

bool isPipe(int fd) {
  struct stat info{};
  return ::fstat(fd, &info) == 0 && (S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode));
}

// Output that is a terminal, is appended, or is also the standard error is read by people. All
// other output may be a dump.
bool isOutputLog() {
  struct stat out{}, err{};
  return ::fstat(STDOUT_FILENO, &out) != 0 || S_ISCHR(out.st_mode) ||
         (::fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND) != 0 ||
         (::fstat(STDERR_FILENO, &err) == 0 && out.st_dev == err.st_dev &&
          out.st_ino == err.st_ino);
}

// Null if the command gets none.
Result<std::unique_ptr<ops::RunInput>> openInput(Context& context, const OneOffOptions& options) {
  if (options.tty && context.json()) return fail(Code::kUsage, "--tty has no JSON output");
  if (options.tty) return terminalInput([&context] { context.progress().finish(); });
  return options.forwards_stdin || isInputUnreadFile() ? pipedInput() : nullptr;
}

// kFailed if the command has succeeded, but has not had its input or has lost bytes of its output.
// A CI job's output is a pipe although it is a log, so there the warning of the masking must do.
Result<void> checkStreams(ops::Operation& operation, const ops::RunCommandOutcome& outcome,
                          bool is_json) {
  if (outcome.result->tried_input && isInputWaiting()) {
    const char* text = "tried to read its standard input, and got none; pass that with --stdin";
    if (isPipe(STDIN_FILENO) && outcome.result->succeeded())
      return fail(Code::kFailed, "the command has succeeded, but it {}", text);
    operation.warnOnce("", fmt::format("the command {}", text));
  }
  const bool is_ci_job = !operation.identity.ci_job.empty() || std::getenv("CI") != nullptr;
  if (outcome.result->succeeded() && outcome.masked_stdout && !is_json && !isOutputLog() &&
      !(is_ci_job && isPipe(STDOUT_FILENO)))
    return fail(Code::kFailed,
                "the command has succeeded, but its output lacks the secrets in it; to pass those "
                "on too, run it with --stdin");
  return {};
}

// A master keeps the output until the command has ended, so it keeps only the end.
void appendInMaster(std::string& kept, std::string_view bytes, ops::Operation& operation) {
  constexpr size_t kMostKept = 1U << 20U;
  kept += bytes;
  if (kept.size() <= kMostKept) return;
  kept.erase(0, kept.size() - (kMostKept / 2));
  operation.warnOnce("", "the output is longer than 1 MiB, so only its end is shown");
}

// The standard streams of a master are not its client's.
Result<int> runOneOffCommand(Context& context, const OneOffOptions& options) {
  CCTL_TRY(ops::RunCommandRequest request, oneOffRequest(context, options));
  const bool in_master = context.inMaster();
  std::unique_ptr<ops::RunInput> input;
  if (!in_master) {
    CCTL_TRY(input, openInput(context, options));
  }
  request.input = input.get();
  const bool is_raw = options.tty || options.forwards_stdin;
  request.masks_secrets = !is_raw || context.json();
  struct stat source{};
  request.watches_input = !in_master && input == nullptr && ::fstat(STDIN_FILENO, &source) == 0 &&
                          !S_ISCHR(source.st_mode);
  const bool is_saved = !isOutputLog();
  std::string out, err;
  CCTL_TRY(ops::Operation * operation, context.operation());
  request.on_output = [&](char stream, std::string_view bytes) {
    if (in_master) {
      appendInMaster(stream == protocol::kRunStderr ? err : out, bytes, *operation);
    } else if (context.json()) {
      (stream == protocol::kRunStderr ? err : out) += bytes;
    } else if (stream == protocol::kRunStderr) {
      context.progress().finish();
      tell(stderr, bytes);
    } else {
      context.progress().finish();
      if (is_raw || is_saved)
        putResult(bytes);
      else
        context.print(std::string(bytes));
      if (isResultLost()) context.cancel().cancel();
    }
  };
  const Result<ops::RunCommandOutcome> ran = ops::runCommand(*operation, request);
  if (in_master && !context.json()) {
    if (err.ends_with('\n')) err.pop_back();
    if (!err.empty()) context.progress().warning("", err);
    context.print(out);
  }
  // The file may be the input of the script that runs this command.
  if (input != nullptr && !is_raw) ::lseek(STDIN_FILENO, 0, SEEK_SET);
  CCTL_TRY(const ops::RunCommandOutcome outcome, ran);
  if (!outcome.result) {
    context.printDryRun(fmt::format("run {} {} {} on {}: {}", request.inside ? "inside" : "with",
                                    request.service, outcome.version, outcome.host,
                                    fmt::join(request.command, " ")));
    return kExitOk;
  }
  if (!in_master) CCTL_CHECK(checkStreams(*operation, outcome, context.json()));
  const protocol::RunResult& result = *outcome.result;
  const int exit_code = result.succeeded() ? kExitOk : kExitFailed;
  if (!context.json()) {
    if (result.succeeded()) return exit_code;
    return fail(Code::kFailed, "the command failed on {}: {}", outcome.host,
                ops::runEndText(result));
  }
  context.printJson(
      {{"format", 1},
       {"service", request.service.str()},
       {"version", outcome.version.str()},
       {"host", outcome.host.str()},
       {"result", ops::runEndText(result)},
       {"exit_status", result.end == protocol::RunEnd::kExited ? Json(result.exit_status) : Json()},
       {"stdout", out},
       {"stderr", err},
       {"exit", exit_code},
       {"milliseconds", result.took.count()}});
  return exit_code;
}

Run defineOneOff(CLI::App& app) {
  auto options = std::make_shared<OneOffOptions>();
  app.add_option("SERVICE", options->service)->required();
  app.add_option("COMMAND", options->command)->required();
  CLI::Option* const version = app.add_option("--version", options->version);
  app.add_option("--host", options->host);
  app.add_flag("--inside", options->inside)->excludes(version);
  CLI::Option* const tty = app.add_flag("--tty", options->tty);
  app.add_flag("--stdin", options->forwards_stdin)->excludes(tty);
  return [options](Context& context) { return runOneOffCommand(context, *options); };
}

}  // namespace

std::vector<Command> runCommands() {
  return {{"run",
           "Run a one-off command with a service's release and config",
           "Instances",
           defineOneOff,
           {},
           true}};
}

}  // namespace cctl::cli
