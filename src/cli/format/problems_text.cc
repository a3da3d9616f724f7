#include "cli/format/problems_text.h"

#include <nlohmann/json.hpp>
#include <set>

#include "base/text.h"
#include "cli/terminal/escape.h"
#include "serve/alerts/alert.h"

namespace cctl::cli {
namespace {

// "host3 is down since TIME: REASON", or "SUBJECT: CAUSE".
std::string headlineOf(const serve::ClusterProblem& problem) {
  if (problem.host_state.empty()) return about(problem.subject(), problem.text);
  return fmt::format("{} {}{}{}{}", problem.host, problem.host_state,
                     problem.since ? " since " + formatTime(*problem.since) : "",
                     problem.host_cause.empty() ? "" : ": ", problem.host_cause);
}

}  // namespace

std::vector<serve::AlertView> readOpenAlerts(ops::Operation& operation,
                                             const ops::WantedView& wanted) {
  if (!wanted.supervision.has_leader || operation.inventory().leader_alerts.empty()) return {};
  const auto state = serve::readAlertState(operation.registers, WallTime{});
  if (!state) operation.warnOnce("", "the open alerts are not known: " + state.error().message);
  return state ? serve::openAlertsOf(*state) : std::vector<serve::AlertView>();
}

std::string printedText(const PrintedProblem& problem, const Painter& painter) {
  std::string text = painter.paint(problem.is_bad ? Style::kBad : Style::kWarn,
                                   belowEachOther(printable(problem.headline))) +
                     "\n";
  std::vector<std::string> lines = ops::remedyLines(problem.next);
  lines.insert(lines.end(), problem.notes.begin(), problem.notes.end());
  for (const std::string& line : lines) text += "  " + printableLine(line) + "\n";
  return text;
}

std::string problemsText(const serve::ClusterProblems& problems, const Painter& painter) {
  std::string text;
  std::set<std::string> offered;  // commands; each is shown once as an alternative
  for (const serve::ClusterProblem& problem : problems) {
    const bool is_bad = problem.critical || problem.kind == serve::ProblemKind::kHost;
    const bool is_effect =
        !problem.caused_by.empty() &&
        std::ranges::count(problems, problem.caused_by, &serve::ClusterProblem::id) > 0;
    PrintedProblem printed{.headline = headlineOf(problem), .is_bad = is_bad};
    if (!is_effect) {
      for (const ops::NextStep& step : problem.next)
        if (offered.insert(ops::instructionOf(step)).second || printed.next.empty())
          printed.next.push_back(step);
      printed.notes = problem.notes;
      // The notes of a host have its other remedies.
      if (problem.kind == serve::ProblemKind::kHost) printed.next.resize(1);
    }
    text += (is_effect ? "  " : "") + printedText(printed, painter);
  }
  return text;
}

Json problemListJson(const serve::ClusterProblems& problems) {
  Json list = Json::array();
  for (const serve::ClusterProblem& problem : problems) list.push_back(serve::problemJson(problem));
  return list;
}

std::string leaderText(const ops::Supervision& supervision) {
  return supervision.has_leader ? fmt::format("the leader is the master named {}\n",
                                              printableLine(supervision.leader.name))
                                : "";
}

}  // namespace cctl::cli
