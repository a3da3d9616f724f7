// run
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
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

// A file that is appended to is a log, and no dump.
bool isOutputSaved() {
  struct stat info{};
  return ::fstat(STDOUT_FILENO, &info) == 0 && S_ISREG(info.st_mode) &&
         (::fcntl(STDOUT_FILENO, F_GETFL) & O_APPEND) == 0;
}

// Null if the command gets none.
Result<std::unique_ptr<ops::RunInput>> openInput(Context& context, const OneOffOptions& options) {
  if (options.tty && context.json()) return fail(Code::kUsage, "--tty has no JSON output");
  if (options.tty) return terminalInput([&context] { context.progress().finish(); });
  return options.forwards_stdin || isInputUnreadFile() ? pipedInput() : nullptr;
}

// A slow writer may not have begun when the command starts, so this is checked again at its end.
Result<ops::RunCommandOutcome> runWatchingInput(Context& context,
                                                const ops::RunCommandRequest& request) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  const auto warn = [&] {
    if (request.input == nullptr && isInputWaiting())
      operation->warnOnce("", "the command does not get the standard input; pass it with --stdin");
  };
  warn();
  auto outcome = ops::runCommand(*operation, request);
  warn();
  return outcome;
}

Result<int> runOneOffCommand(Context& context, const OneOffOptions& options) {
  CCTL_TRY(ops::RunCommandRequest request, oneOffRequest(context, options));
  CCTL_TRY(std::unique_ptr<ops::RunInput> input, openInput(context, options));
  request.input = input.get();
  const bool is_raw = options.tty || options.forwards_stdin;
  request.masks_secrets = !is_raw || context.json();
  const bool is_saved = isOutputSaved();
  std::string out, err;
  request.on_output = [&](char stream, std::string_view bytes) {
    if (context.json()) {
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
  CCTL_TRY(const ops::RunCommandOutcome outcome, runWatchingInput(context, request));
  if (!outcome.result) {
    context.printDryRun(fmt::format("run {} {} {} on {}: {}", request.inside ? "inside" : "with",
                                    request.service, outcome.version, outcome.host,
                                    fmt::join(request.command, " ")));
    return kExitOk;
  }
  const protocol::RunResult& result = *outcome.result;
  const int exit_code = result.succeeded() ? kExitOk : kExitFailed;
  if (!context.json()) {
    if (result.succeeded() && outcome.masked_stdout && is_saved)
      return fail(Code::kFailed,
                  "the command has succeeded, but the file lacks the secrets in its output; to "
                  "save those too, run it with --stdin");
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
