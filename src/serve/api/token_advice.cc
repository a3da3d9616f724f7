#include "serve/api/token_advice.h"

#include "base/split.h"
#include "serve/api/remote_command.h"

namespace cctl::serve {
namespace {

// Nullopt if no master runs the command.
std::optional<Demand> demandOfStep(const NextStep& step) {
  CommandCall call;
  const std::vector<std::string_view> words = splitAt(step.command, " ");
  for (size_t i = 1; i < words.size() && !words[i].starts_with("--"); ++i)
    (runsThroughMaster(call.words) ? call.operands : call.words).emplace_back(words[i]);
  const Result<CommandReach> reach = checkRemoteCommand(call);
  if (!reach || !step.do_first.empty()) return std::nullopt;
  return demandOfCommand(*reach);
}

}  // namespace

void fitStepsToToken(const Principal& principal, AdviceReader reader, const Inventory& inventory,
                     ClusterProblems& problems) {
  for (ClusterProblem& problem : problems)
    for (NextStep& step : problem.next) {
      std::optional<Demand> demand = demandOfStep(step);
      if (!demand && reader == AdviceReader::kApi && !step.path.empty()) demand.emplace();
      if (!demand)
        step.needs = "SSH access";
      else if (refusalOfDemand(principal, *demand, inventory))
        step.needs = "a token of the role operate";
    }
}

}  // namespace cctl::serve
