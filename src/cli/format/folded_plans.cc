#include "cli/format/folded_plans.h"

#include <algorithm>
#include <set>

#include "cli/format/plan_text.h"
#include "model/core/node_set.h"

namespace cctl::cli {
namespace {

constexpr size_t kLeastFolded = 3;

bool hasOnlyInstanceChanges(const ops::ServicePlan& plan) {
  return plan.goal == ops::Goal::kRollOut && plan.plan.held.empty() && plan.hooks.empty() &&
         plan.routes.empty() && plan.addresses.empty() && plan.dependants.empty() &&
         plan.skipped.empty() && plan.stale_lock.empty() && plan.unfinished.empty() &&
         !plan.backup_is_open;
}

// What happens to its instances and why, without their names and hosts. Empty: it is not folded.
std::string sharedChangeText(const ops::ServicePlan& plan) {
  if (!hasOnlyInstanceChanges(plan)) return "";
  std::set<std::string> lines;
  for (const PlannedChange& change : plan.changes()) {
    if (change.kind > ChangeKind::kReload) return "";
    lines.insert(fmt::format("    {} {}{} ({})\n", change.kind == ChangeKind::kStart ? "+" : "~",
                             changeVerb(change),
                             plan.deployed == plan.version.str() ? "" : " as " + plan.version.str(),
                             printable(reasonsText(change))));
  }
  if (lines.empty()) return "";
  std::string text;
  std::set<std::string> steps;
  for (const Wave& wave : plan.plan.waves)
    if (const std::string words = stepsText(wave); steps.insert(words).second)
      text += fmt::format("  {}: {}\n", text.empty() ? "in waves" : "then", words);
  return fmt::format("{}{}", text, fmt::join(lines, ""));
}

}  // namespace

FoldedPlans foldPlans(const std::vector<ops::ServicePlan>& plans, const Painter& painter) {
  std::map<std::string, std::vector<const ops::ServicePlan*>> by_change;
  for (const ops::ServicePlan& plan : plans)
    if (std::string text = sharedChangeText(plan); !text.empty())
      by_change[std::move(text)].push_back(&plan);
  FoldedPlans folded;
  for (const auto& [text, same] : by_change) {
    if (same.size() < kLeastFolded) continue;
    std::vector<std::string> names;
    std::vector<PlannedChange> changes;
    for (const ops::ServicePlan* plan : same) {
      folded[plan->service] = "";
      names.push_back(plan->service.str());
      changes.append_range(plan->changes());
    }
    const std::string title = fmt::format("{}: {}", foldNodeSet(names), countsText(changes));
    folded[same.front()->service] =
        fmt::format("{}\n{}    the same for {} services; --verbose lists each instance\n",
                    painter.paint(Style::kBold, title), text, same.size());
  }
  return folded;
}

}  // namespace cctl::cli
