#include "serve/api/token_advice.h"

#include <algorithm>

#include "base/split.h"
#include "serve/api/remote_command.h"

namespace cctl::serve {
namespace {

// Nullopt if no master runs the command.
std::optional<Demand> demandOfStep(const NextStep& step) {
  CommandCall call;
  const std::vector<std::string_view> words = splitAt(step.command, " ");
  for (size_t i = 1; i < words.size() && !words[i].starts_with("--"); ++i) {
    call.words.emplace_back(words[i]);
    if (call.operands.empty() && findCommandRow(call.words) != nullptr) continue;
    call.words.pop_back();
    call.operands.emplace_back(words[i]);
  }
  Result<CommandReach> reach = checkRemoteCommand(call);
  if (!reach || !step.do_first.empty()) return std::nullopt;
  for (const CommandOption& option : reach->row->optionsOn(Surface::kRemote))
    if (std::ranges::contains(words, option.spelling())) reach->options.emplace_back(option.key);
  return demandOfCommand(*reach);
}

}  // namespace

void fitStepsToToken(const Principal& principal, AdviceReader reader, const Inventory& inventory,
                     ClusterProblems& problems) {
  for (ClusterProblem& problem : problems)
    for (NextStep& step : problem.next) {
      std::optional<Demand> demand = demandOfStep(step);
      if (!demand && reader == AdviceReader::kApi && !step.path.empty()) demand.emplace();
      const bool is_for_teams =
          demand && demand->row != nullptr && demand->row->role == LeastRole::kTeam;
      if (!demand || (is_for_teams && refusalOfDemand(principal, *demand, inventory)))
        step.needs = "SSH access";
      else if (refusalOfDemand(principal, *demand, inventory))
        step.needs = "a token of the role operate";
    }
}

}  // namespace cctl::serve
