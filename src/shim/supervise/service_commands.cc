#include "shim/supervise/service_commands.h"

#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"

namespace cctl::shim {
namespace {

constexpr size_t kShownOutput = 2u << 10;

// The end of `output`, as indented lines that each follow a newline.
std::string quoteOutput(std::string_view output) {
  if (output.size() > kShownOutput) {
    output = output.substr(output.size() - kShownOutput);
    if (const size_t end = output.find('\n'); end < output.size() - 1) output.remove_prefix(end);
  }
  std::string quoted;
  while (!output.empty()) {
    const std::string_view line = output.substr(0, output.find('\n'));
    if (!line.empty()) quoted += fmt::format("\n  {}", line);
    output.remove_prefix(std::min(line.size() + 1, output.size()));
  }
  return quoted;
}

}  // namespace

Result<void> outcomeOfCommand(const CommandResult& result, const std::string& program,
                              const std::vector<std::string>& secrets) {
  if (result.succeeded()) return {};
  std::string problem = result.timed_out_after
                            ? "timed out after " + formatDuration(*result.timed_out_after)
                            : result.describe();
  if (!result.not_started) problem = program + ": " + problem;
  return fail(Code::kFailed, "{}{}", redact(problem, secrets),
              quoteOutput(redact(result.output, secrets)));
}

bool hasPreStopToRun(const Generation* generation) {
  return generation != nullptr && generation->spec().pre_stop &&
         generation->state().phase == Phase::kReady;
}

Result<std::unique_ptr<Command>> startPreStop(const Platform& platform,
                                              const Generation& generation,
                                              const ReplyTo<void>& done) {
  const protocol::TimedCommand& hook = *generation.spec().pre_stop;
  const auto journaled = [&platform, id = generation.id()](const Error& cause) {
    Error error{Code::kFailed, "pre_stop failed: " + cause.message};
    platform.storage.journal(eventAbout(id, protocol::EventKind::kFailed, error.message));
    return error;
  };
  const auto start = generation.tree().planInside(Purpose::kPreStop, hook.argv);
  if (!start)
    return fail(journaled({Code::kFailed, redact(start.error().message, generation.secrets())}));
  return (*start)(hook.timeout, [=, program = hook.argv.front(),
                                 secrets = generation.secrets()](const CommandResult& result) {
    done(outcomeOfCommand(result, program, secrets).transform_error(journaled));
  });
}

}  // namespace cctl::shim
