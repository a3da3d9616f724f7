// Records what each surface accepts of each command, and which tokens may run it. A difference from
// tests/data/commands.txt is a change of the product's promises. RECORD_COMMANDS=1 writes that
// file.
#include <doctest/doctest.h>

#include <cstdlib>

#include "base/file.h"
#include "base/split.h"
#include "cli/advice.h"
#include "cli/app.h"
#include "cli/remote/dispatch.h"
#include "cli/version_option.h"
#include "model/config/playbook.h"
#include "serve/api/access.h"
#include "serve/api/actions.h"
#include "serve/api/remote_command.h"
#include "unit/model/inventory_fixture.h"

namespace cctl::cli {
namespace {

using Words = std::vector<std::string>;

const Inventory& twoServices() {
  static const Inventory inventory = [] {
    Inventory one = fixture::mustLoad("cluster: c\nhosts: {h1: }\n",
                                      "service: own\nplace: {hosts: [h1]}\nrun: [bin/own]\n");
    one.services[ServiceName("other")] = one.services.at(ServiceName("own"));
    return one;
  }();
  return inventory;
}

// Such as " operate deploy-own". `demand_on` gives the demand of the command for a service.
std::string rolesText(const std::function<serve::Demand(const std::string&)>& demand_on) {
  std::string text;
  const auto add = [&](ops::TokenRole role, const char* service, const char* label) {
    serve::Principal token{"token", role};
    if (role == ops::TokenRole::kDeploy) token.limits.services = {"own"};
    if (!serve::refusalOfDemand(token, demand_on(service), twoServices())) text += label;
  };
  add(ops::TokenRole::kRead, "own", " read");
  add(ops::TokenRole::kOnCall, "own", " oncall");
  add(ops::TokenRole::kOperate, "own", " operate");
  add(ops::TokenRole::kDeploy, "own", " deploy-own");
  add(ops::TokenRole::kDeploy, "other", " deploy-other");
  return text;
}

// The operands and options that the command line has, as the API and playbooks write them.
std::set<std::string> keysOf(const CommandShape& command) {
  std::set<std::string> keys = {"service", "version", "index",  "count",    "target", "targets",
                                "host",    "hosts",   "signal", "duration", "id",     "command"};
  for (const OptionShape& option : command.options) {
    std::string key = option.names.back().substr(2);
    std::ranges::replace(key, '-', '_');
    keys.insert(key);
  }
  return keys;
}

std::string remoteText(const CommandShape& command, const Words& words) {
  if (!serve::runsThroughMaster(words)) return "";
  std::string text = "  remote:";
  for (const OptionShape& option : command.options)
    for (const char* value : {"", "=x"})
      if (serve::checkRemoteCommand({words, {}, {option.names.back() + value}}))
        text += " " + option.names.back() + value;
  text += "\n  remote operands:";
  for (const Words& operands : {Words{"own", "own/0"}, Words{"own", "1.0"}, Words{"h1"}})
    if (const auto reach = serve::checkRemoteCommand({words, operands}))
      text += fmt::format(" [{}: {} targets]", fmt::join(operands, " "), reach->targets.size());
  return text + "\n  remote roles:" + rolesText([&](const std::string& service) {
           Words operands = {service + "/0"};
           if (words.front() == "signal") operands.insert(operands.begin(), "HUP");
           if (words == Words{"alerts"}) operands.clear();
           return serve::demandOfCommand(serve::checkRemoteCommand({words, operands}).value());
         }) +
         "\n";
}

std::string apiText(const CommandShape& command, const Words& words) {
  using enum serve::ActionSubject;
  std::string text;
  for (const auto& [subject, group] :
       {std::pair(kService, "services"), std::pair(kHost, "hosts"),
        std::pair(kFailover, "failover"), std::pair(kAlerts, "alerts")}) {
    const bool is_switch = subject == kFailover || subject == kAlerts;
    const auto answer = [&, subject = subject](const std::string& key) {
      serve::Parameters parameters;
      REQUIRE(parameters.add(key, "1"));
      const auto call = serve::commandForAction(subject, "own", words.back(), parameters);
      return call ? std::string() : call.error().message;
    };
    if (words.size() != (is_switch ? 2 : 1) || (is_switch && words.front() != group) ||
        answer("dry_run").starts_with("unknown action"))
      continue;
    text += fmt::format("  api {}:", group);
    for (const std::string& key : keysOf(command))
      if (!answer(key).starts_with("unknown")) text += " " + key;
    if (subject == kService)
      text += "\n  api roles:" + rolesText([&](const std::string& service) {
                return serve::demandOfAction(service, words.back());
              });
    text += "\n";
  }
  return text;
}

std::string playProblemsOf(const std::string& step) {
  Problems problems;
  Node node;
  REQUIRE(parseYaml("play: x\nsteps: [" + step + "]", "p", node, problems));
  readPlaybook(node, {}, twoServices(), problems);
  return problems.empty() ? "" : toError(problems.sorted()).message;
}

std::string playbookText(const CommandShape& command, const Words& words) {
  const auto is_unknown = [](const std::string& problems) {
    return problems.contains("unknown key");
  };
  const std::string bare = playProblemsOf(fmt::format("{{{}: {{}}}}", words.front()));
  if (words.size() > 1 || is_unknown(bare)) return "";
  std::string text = bare.empty() ? "  playbook:" : "  playbook, with required keys:";
  for (const std::string& key : keysOf(command))
    if (!is_unknown(playProblemsOf(fmt::format("{{{}: {{{}: x}}}}", words.front(), key))))
      text += " " + key;
  return text + "\n";
}

std::string recordOf(const CommandShape& command, const Words& words) {
  std::string text;
  if (!words.empty()) {
    ParsedLine line;
    line.words = words;
    Words arguments = words;
    arguments.emplace_back("--version");
    const auto allows_degraded = [](const OptionShape& one) {
      return one.names.back() == "--allow-degraded";
    };
    constexpr std::array kResults = {"data", "records", "text"};
    const AdviceIn advice = adviceInResultsOf(words.front());
    text = fmt::format(
               "{}: {}, prints {}{}{}\n", fmt::join(words, " "),
               checkVersionOption(command, line, arguments) ? "reads" : "changes",
               kResults.at(advice == AdviceIn::kNothing  ? 0
                           : advice == AdviceIn::kQuotes ? 1
                                                         : 2),
               std::ranges::any_of(command.options, allows_degraded) ? ", stops instances" : "",
               worksWithToken(words) ? ", works with a token" : "") +
           remoteText(command, words) + apiText(command, words) + playbookText(command, words);
  }
  for (const CommandShape& child : command.children) {
    Words longer = words;
    longer.push_back(child.name);
    text += recordOf(child, longer);
  }
  return text;
}

TEST_CASE("commands: each surface and role gets what is recorded") {
  const std::string path = CLUSTERCTL_SOURCE_DIR "/tests/data/commands.txt";
  const std::string record = recordOf(shapeOf(commandTable()), {});
  if (std::getenv("RECORD_COMMANDS") != nullptr)
    REQUIRE(replaceFile(path, record, 0644, Sync::kNo));
  CHECK(record == readFile(path, size_t{1} << 20).value());
}

}  // namespace
}  // namespace cctl::cli
