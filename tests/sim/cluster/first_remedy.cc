#include "sim/cluster/first_remedy.h"

#include <nlohmann/json.hpp>

#include "cli/format/doctor_text.h"
#include "cli/format/problems_text.h"
#include "serve/alerts/alert_ledger.h"

namespace cctl::opsim {
namespace {

std::string firstAdviceIn(const std::string& text) {
  constexpr std::string_view kMark = "\n  next: ";
  const size_t mark = text.find(kMark);
  if (mark == std::string::npos) return "";
  const size_t begin = mark + kMark.size();
  return text.substr(begin, text.find('\n', begin) - begin);
}

std::string alertTextOf(const serve::ClusterProblem& problem) {
  const auto inventory = std::make_shared<Inventory>();
  inventory->leader_alerts.push_back({.on = {LeaderEvent::kProblem}});
  serve::ClusterSnapshot cluster;
  cluster.inventory = inventory;
  serve::AlertLedger ledger;
  for (const int hour : {1, 2})
    ledger.update(
        {.cluster = cluster, .now = WallTime(std::chrono::hours(hour)), .problems = {problem}});
  return ledger.state.outbox.empty() ? "" : ledger.state.outbox.front().alert.text;
}

}  // namespace

std::string findOtherFirstRemedy(const Inventory& inventory, const serve::ClusterProblem& problem) {
  const Json step = serve::problemJson(problem).at("next").at(0);
  const std::string condition = step.at("do_first");
  std::map<std::string, std::string> advice;
  advice["the API"] =
      (condition.empty() ? "" : condition + ", then run ") + step.at("command").get<std::string>();
  advice["status"] = firstAdviceIn(cli::problemsText({problem}, cli::Painter(false)));
  advice["doctor"] = cli::findingJson(inventory, cli::findingOf(problem)).at("do");
  if (problem.alert == LeaderEvent::kProblem)
    advice["the alert"] = firstAdviceIn(alertTextOf(problem));
  for (const auto& [who, text] : advice)
    if (text != ops::instructionOf(problem.next.front()))
      return fmt::format("{} advises '{}' for {}", who, text, problem.id());
  return "";
}

}  // namespace cctl::opsim
