#include "serve/alerts/alert_lines.h"

#include <algorithm>

#include "serve/alerts/alert_targets.h"

namespace cctl::serve {
namespace {

void keepLastLines(std::vector<std::string>& lines, int count) {
  if (std::ssize(lines) > count) lines.erase(lines.begin(), lines.end() - count);
}

// A crash loop also reaches the targets that have only `problem`.
bool ruleCoversAlert(const LeaderAlert& rule, const Alert& alert) {
  const auto event = leaderEventFromName(alert.event);
  return event && (rule.on.contains(*event) ||
                   (event == LeaderEvent::kCrashLoop && rule.on.contains(LeaderEvent::kProblem)));
}

}  // namespace

std::vector<std::string> linesToKeep(const Inventory& inventory, std::vector<std::string> lines) {
  int most = 0;
  for (const LeaderAlert& rule : inventory.leader_alerts) most = std::max(most, rule.lines);
  keepLastLines(lines, most);
  return lines;
}

void limitLinesFor(const Inventory& inventory, const LeaderAlert& rule,
                   std::vector<Alert>& alerts) {
  const std::string target = targetKey(rule);
  for (Alert& alert : alerts) {
    int most = 0;
    for (const LeaderAlert& one : inventory.leader_alerts)
      if (one.lines > most && ruleCoversAlert(one, alert) && targetKey(one) == target)
        most = one.lines;
    keepLastLines(alert.lines, most);
  }
}

}  // namespace cctl::serve
