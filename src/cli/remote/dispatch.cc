#include "cli/remote/dispatch.h"

#include <nlohmann/json.hpp>

#include "base/typed_time.h"
#include "cli/format/report.h"
#include "cli/remote/remote_deploy.h"
#include "cli/remote/remote_run.h"
#include "cli/remote/team_client.h"
#include "cli/remote/token_session.h"
#include "model/commands/command_row.h"

namespace cctl::cli {
namespace {

serve::CommandCall callOfLine(const Context& context, const ParsedLine& line) {
  const Globals& globals = line.globals;
  serve::CommandCall call{line.words, line.operands, line.options, globals.dry_run, globals.limit};
  if (globals.lock_wait != Globals().lock_wait) call.lock_wait = globals.lock_wait;
  call.ci_job = ops::currentIdentity().ci_job;
  const char* json = globals.output == OutputFormat::kJson ? "json" : "jsonl";
  call.terminal = {context.json() ? json : "text", context.painter().hasColour(),
                   static_cast<uint16_t>(context.painter().tableColumns()), globals.verbose > 0};
  return call;
}

// Removes the option that starts with `prefix`, and returns the rest of it.
std::optional<std::string> takeOption(serve::CommandCall& call, std::string_view prefix) {
  const auto found = std::ranges::find_if(
      call.options, [&](const std::string& one) { return one.starts_with(prefix); });
  if (found == call.options.end()) return std::nullopt;
  std::string value = found->substr(prefix.size());
  call.options.erase(found);
  return value;
}

// The screen is here, so this side repeats the command for `top` and for `status --watch`.
Result<int> showThroughMaster(Context& context, Remote& remote) {
  const auto interval = parseTypedDuration(takeOption(remote.call, "--interval=").value_or("2s"));
  const auto number = takeOption(remote.call, "--number=");
  if (remote.call.words[0] == "status" && !takeOption(remote.call, "--watch"))
    return number ? fail(Code::kUsage, "-n goes with --watch") : readThroughMaster(context, remote);
  if (!interval || *interval < Millis(100))
    return fail(Code::kUsage, "--interval: expected a duration of at least 100ms");
  return watchThroughMaster(context, remote, *interval,
                            std::stoi(number.value_or("0"), nullptr, 0));
}

// The master runs the command as with --yes. Empty if the command asks nothing.
std::string questionOf(const ParsedLine& line) {
  std::vector<std::string> selection = line.operands;
  for (const std::string& option : line.options)
    if (option.starts_with("--host="))
      selection.push_back("on " + option.substr(option.find('=') + 1));
  if (line.words[0] == "stop" && !selection.empty())
    return fmt::format("Stop {}{}? It stays so until started.",
                       line.operands.empty() ? "everything " : "", fmt::join(selection, " "));
  if (line.words[0] == "retire")
    return fmt::format("Retire {}, and stop it for good?", selection[0]);
  if (line.words[0] == "apply") return "Apply the manifests, as 'clusterctl plan' shows them?";
  if (line.words[0] == "rebalance") return "Move instances to even out the hosts?";
  if (line.words[0] != "drain" || line.operands.front().contains('/')) return "";
  return fmt::format(
      "Move everything off {}{}?", fmt::join(line.operands, " "),
      std::ranges::count(line.options, "--stop") > 0 ? ", and stop what cannot be moved" : "");
}

Result<int> runThroughMaster(Context& context, const ParsedLine& line, Remote& remote) {
  if (line.words[0] == "status" || line.words[0] == "top")
    return showThroughMaster(context, remote);
  if (line.words[0] == "release") return pushThroughMaster(context, remote);
  CCTL_TRY(const serve::CommandReach reach, serve::checkRemoteCommand(remote.call));
  if (std::ranges::count(line.options, "--follow") > 0)
    return followLogsThroughMaster(context, remote);
  const bool is_plan = line.words[0] == "plan";
  if (line.globals.diff && (is_plan || (reach.row->changes && line.words[0] != "restart")))
    return fail(Code::kUsage, "--diff needs SSH, because a master shows no config files");
  if (line.words[0] == "run" && !line.globals.timeout.empty())
    return fail(Code::kUsage, "'run --timeout' needs SSH; a master ends the command after 1h");
  if (is_plan || line.words[0] == "apply")
    CCTL_CHECK(addTeamFiles(context, remote,
                            ServiceName(line.operands.empty() ? "" : line.operands.front())));
  if (!reach.row->changes) return readThroughMaster(context, remote);
  CCTL_CHECK(context.lockWait());
  if (const std::string question = questionOf(line); !question.empty() && !remote.call.dry_run)
    CCTL_CHECK(context.confirm(question));
  if (line.words[0] != "deploy") return changeThroughMaster(context, remote);
  context.doWithoutInventory();
  return line.run(context);
}

// With -i, the user means that inventory's cluster, and the master may serve another.
Result<void> checkServerOfInventory(Context& context) {
  CCTL_TRY(const Inventory* inventory, asUsage(context.inventory()));
  CCTL_TRY(const TokenSession session, tokenSession(context));
  if (session.cluster == inventory->cluster) return {};
  return fail(Code::kUsage,
              "CLUSTERCTL_SERVER chooses the cluster \"{}\", but --inventory "
              "(CLUSTERCTL_INVENTORY) chooses \"{}\"; use only one",
              session.cluster, inventory->cluster);
}

}  // namespace

bool worksWithToken(const std::vector<std::string>& words) {
  const CommandRow* row = findCommandRow(words);
  return row != nullptr && (row->needs != CommandNeeds::kHosts ||
                            std::ranges::count(commandsForTokens(), row->name) > 0);
}

Result<int> runWithServer(Context& context, const ParsedLine& line) {
  const std::string command = fmt::format("{}", fmt::join(line.words, " "));
  const CommandRow* row = findCommandRow(line.words);
  const CommandNeeds needs = row != nullptr ? row->needs : CommandNeeds::kHosts;
  if (needs == CommandNeeds::kOnlyStore) context.doWithoutInventory();
  if (needs != CommandNeeds::kHosts) return line.run(context);
  bool works = worksWithToken(line.words);
  if (row != nullptr && row->role == LeastRole::kTeam) {
    CCTL_TRY(works, hasTeamToken(context));
  }
  if (!works)
    return fail(Code::kUsage,
                "'{}' needs SSH and an inventory; unset CLUSTERCTL_SERVER to run it. A master runs "
                "{}",
                command, fmt::join(commandsForTokens(), ", "));
  CCTL_TRY(const ServerLogin login, loginOfEnvironment());
  context.setRemote(std::shared_ptr<Remote>(
      new Remote{{login.urls, login.token, context.progress()}, callOfLine(context, line)}));
  if (line.globals.inventory != Globals().inventory) CCTL_CHECK(checkServerOfInventory(context));
  try {
    return runThroughMaster(context, line, *context.remote());
  } catch (const Json::exception& error) {
    return fail(Code::kError, "the master's answer is invalid: {}", jsonProblem(error));
  }
}

}  // namespace cctl::cli
