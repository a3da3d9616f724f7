#include "cli/remote/remote_run.h"

#include <nlohmann/json.hpp>

#include "cli/exit_codes.h"
#include "cli/remote/log_position.h"
#include "cli/terminal/live.h"
#include "cli/terminal/output.h"
#include "serve/api/operations.h"
#include "serve/api/work_stream.h"

namespace cctl::cli {
namespace {

http::ClientRequest commandRequest(const serve::RemoteCommand& command,
                                   const std::string& more = "") {
  http::Headers headers = {{serve::kRawOutputHeader, "1"}};
  if (!command.call.checkout.empty())
    headers.emplace_back(serve::kCheckoutHeader, command.call.checkout);
  return {"POST", "commands", headers, serve::encodeRemoteCommand(command) + more};
}

struct RemoteOutput {
  std::string text;
  int exit = 0;
};

// The output is held back, so that a repeated request prints nothing twice. Beyond `most_held`
// bytes it is printed as it comes, and the request cannot be repeated.
Result<RemoteOutput> fetchOutput(Context& context, Remote& remote, const std::string& more = "",
                                 size_t most_held = SIZE_MAX) {
  std::string text;
  bool has_printed = false;
  const auto make = [&](bool /*again*/) -> Result<http::ClientRequest> {
    if (has_printed)
      return fail(Code::kUnreachable,
                  "the connection to the master was lost, so the output is incomplete; repeat the "
                  "command");
    text.clear();
    return commandRequest({remote.call}, more);
  };
  const auto take = [&](std::string_view part) {
    text += part;
    if (!has_printed && text.size() <= most_held) return;
    context.print(std::exchange(text, {}));
    has_printed = true;
    if (isResultLost()) context.cancel().cancel();
  };
  CCTL_TRY(const Json end,
           remote.masters.send(
               {.make = make, .cancel = &context.cancel(), .is_stream = true, .on_output = take}));
  return RemoteOutput{std::move(text), end.at("exit")};
}

// Shows the progress, and returns the operation when it has ended.
Result<Json> followOperation(Context& context, MasterClient& masters, Json operation) {
  const std::string path = "operations/" + percentEncoded(operation.at("id").get<std::string>());
  uint64_t shown = 0;
  for (bool is_cancelled = false;;) {
    for (const Json& entry : operation.at("progress")) {
      if (entry.at("number").get<uint64_t>() <= shown) continue;
      shown = entry.at("number");
      context.progress().onEvent(serve::eventOfProgress(entry));
    }
    if (operation.at("state") != "running") return operation;
    http::ClientRequest request{"GET", fmt::format("{}?wait=15s&after={}", path, shown)};
    if (context.cancel().cancelled() && !std::exchange(is_cancelled, true))
      request = {"POST", path + "/cancel"};
    Result<Json> next = masters.send(
        {[&](bool /*again*/) { return request; }, is_cancelled ? nullptr : &context.cancel()});
    if (next)
      operation = std::move(*next);
    else if (is_cancelled || !context.cancel().cancelled())
      return next;
  }
}

Error unknownOutcome(const Error& cause) {
  return {Code::kUnknownOutcome,
          cause.message +
              "\nthe outcome is unknown, and the change may still be running; see 'clusterctl "
              "status SERVICE' and 'clusterctl history SERVICE'"};
}

void startLogsAt(WallTime since, serve::CommandCall& call) {
  std::erase_if(call.options, [](const std::string& option) {
    return option.starts_with("--since=") || option.starts_with("--lines=");
  });
  call.options.push_back("--since=" + formatTime(since));
}

}  // namespace

Result<int> readThroughMaster(Context& context, Remote& remote, const std::string& upload_header) {
  constexpr size_t kMostHeld = 1U << 20;
  const Result<RemoteOutput> output = fetchOutput(context, remote, upload_header, kMostHeld);
  if (isResultLost()) return kExitOk;
  CCTL_CHECK(output);
  context.print(output->text);
  return output->exit;
}

Result<int> changeThroughMaster(Context& context, Remote& remote) {
  if (remote.call.dry_run) return readThroughMaster(context, remote);
  CCTL_CHECK(remote.masters.checkReachable(context.cancel()));
  const serve::RemoteCommand command{remote.call, randomHex(16)};
  bool is_repeated = false;
  // Once the request may have arrived, Ctrl-C needs the operation's id.
  const auto make = [&](bool may_have_arrived) -> Result<http::ClientRequest> {
    is_repeated = may_have_arrived;
    if (context.cancel().cancelled() && !may_have_arrived)
      return fail(Code::kCancelled, "interrupted");
    return commandRequest(command);
  };
  const Result<Json> started = remote.masters.send({make});
  if (!started && (is_repeated || started.error().code == Code::kUnknownOutcome))
    return fail(unknownOutcome(started.error()));
  CCTL_CHECK(started);
  CCTL_TRY(const Json ended,
           followOperation(context, remote.masters, *started).transform_error(unknownOutcome));
  if (ended.at("output").is_string())
    context.print(ended.at("output"));
  else
    context.progress().warning(
        "", "the output was too long to pass between masters; see 'clusterctl history SERVICE'");
  if (!ended.contains("code")) return ended.at("exit").get<int>();
  return fail(Error{codeFromName(ended.at("code").get<std::string>()), ended.at("error")});
}

Result<int> followLogsThroughMaster(Context& context, Remote& remote) {
  const WallTime began = SystemClock().wall();
  LogPosition position;
  const auto make = [&](bool again) {
    if (const auto since = position.resume())
      startLogsAt(*since, remote.call);
    else if (again && std::ranges::count(remote.call.options, "--lines=0") > 0)
      startLogsAt(began, remote.call);
    return commandRequest({remote.call});
  };
  const auto print = [&](std::string_view lines) {
    std::string fresh;
    while (!lines.empty()) {
      const std::string line(lines.substr(0, std::min(lines.find('\n'), lines.size() - 1) + 1));
      lines.remove_prefix(line.size());
      if (position.isNew(line)) fresh += line;
    }
    context.print(fresh);
    if (isResultLost()) context.cancel().cancel();
  };
  const Result<Json> end = remote.masters.send({.make = make,
                                                .cancel = &context.cancel(),
                                                .is_stream = true,
                                                .is_endless = true,
                                                .on_output = print});
  if (context.cancel().cancelled()) return kExitOk;
  CCTL_CHECK(end);
  return end->at("exit").get<int>();
}

Result<int> watchThroughMaster(Context& context, Remote& remote, Millis interval, int number) {
  if (context.json()) remote.call.terminal->output = "jsonl";
  const bool is_live = !context.json() && LiveScreen::isPossible();
  std::optional<LiveScreen> screen;
  if (is_live) screen.emplace();
  for (int i = 1;; ++i) {
    remote.call.terminal->columns = static_cast<uint16_t>(context.painter().tableColumns());
    const Result<RemoteOutput> view = fetchOutput(context, remote);
    if (context.cancel().cancelled()) return kExitOk;
    CCTL_CHECK(view);
    if (i == number) screen.reset();  // the last view stays
    if (screen) {
      screen->draw(view->text + context.painter().paint(Style::kDim, "q or Ctrl-C to end") + "\n");
      if (!screen->wait(interval, context.cancel())) return kExitOk;
      continue;
    }
    if (!is_live && !context.json())
      context.print(fmt::format("{}{}\n", i == 1 ? "" : "\n", formatTime(SystemClock().wall())));
    context.print(view->text);
    if (i == number) return view->exit;
    if (isResultLost() || !serve::pauseFor(interval, context.cancel())) return kExitOk;
  }
}

}  // namespace cctl::cli
