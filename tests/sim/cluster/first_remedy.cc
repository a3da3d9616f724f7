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

// What a target that names `event` gets for the problem.
std::string alertTextOf(const serve::ClusterProblem& problem, LeaderEvent event) {
  const auto inventory = std::make_shared<Inventory>();
  inventory->leader_alerts.push_back({.on = {event}});
  serve::ClusterSnapshot cluster;
  cluster.inventory = inventory;
  cluster.master.has_quorum = problem.kind != serve::ProblemKind::kNoQuorum;
  if (event == LeaderEvent::kHostDown) {
    const auto host = std::make_shared<serve::HostView>();
    host->state = serve::HostState::kDown;
    cluster.hosts[HostName(problem.host)] = host;
  }
  serve::AlertInput input{.cluster = cluster, .problems = {problem}};
  if (event == LeaderEvent::kCrashLoop || event == LeaderEvent::kUnhealthy) {
    serve::ClusterEvent& journaled = input.events.emplace_back();
    journaled.at = WallTime(Millis(1));
    journaled.kind = leaderEventName(event);
    journaled.host = problem.host;
    journaled.service = problem.service;
    journaled.index = *problem.index;
    journaled.is_alert = true;
  }
  serve::AlertLedger ledger;
  for (const int hour : {1, 2}) {
    input.now = WallTime(std::chrono::hours(hour));
    ledger.watchQuorum(input);
    ledger.update(input);
  }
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
  std::set<LeaderEvent> events;
  if (problem.alert) events.insert(*problem.alert);
  if (problem.isAboutServing() && problem.index)
    events.insert({LeaderEvent::kCrashLoop, LeaderEvent::kUnhealthy});
  for (const LeaderEvent event : events)
    advice[fmt::format("the alert {}", leaderEventName(event))] =
        firstAdviceIn(alertTextOf(problem, event));
  for (const auto& [who, text] : advice)
    if (text != ops::instructionOf(problem.next.front()))
      return fmt::format("{} advises '{}' for {}", who, text, problem.id());
  return "";
}

}  // namespace cctl::opsim
