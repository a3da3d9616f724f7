#include "cli/format/capacity_text.h"

#include <algorithm>
#include <vector>

#include "model/core/node_set.h"

namespace cctl::cli {

std::string hostLossText(const std::map<HostName, LossOutcome>& critical,
                         const std::string& subject, const Painter& painter) {
  const std::string instances =
      "the `failover` instances" + (subject.empty() ? "" : " of " + subject);
  if (critical.empty())
    return fmt::format("without any one host, the others have room for {}\n", instances);
  std::vector<std::string> names;
  names.reserve(critical.size());
  for (const auto& [host, outcome] : critical) names.push_back(host.str());
  std::ranges::sort(names, naturalLess);
  constexpr size_t kMostLines = 10;
  const bool is_only_room = std::ranges::all_of(
      critical, [](const auto& one) { return one.second.without_failover.empty(); });
  const std::string why = is_only_room ? ": the others lack room for " + instances : "";
  std::string text =
      painter.paint(Style::kWarn, fmt::format("{} cannot be lost{}", foldNodeSet(names), why)) +
      "\n";
  for (size_t i = 0; i < std::min(names.size(), kMostLines); ++i) {
    const LossOutcome& outcome = critical.at(HostName(names[i]));
    std::vector<std::string> parts;
    if (!outcome.stuck.empty())
      parts.push_back(fmt::format("no host could take {}", fmt::join(outcome.stuck, ", ")));
    if (!outcome.overcommitted.empty())
      parts.push_back(fmt::format("{} would overcommit a host's memory",
                                  fmt::join(outcome.overcommitted, ", ")));
    if (!outcome.without_failover.empty())
      parts.push_back(fmt::format("{} would be down, for lack of `failover`",
                                  fmt::join(outcome.without_failover, ", ")));
    text += fmt::format("  without {}: {}\n", names[i], fmt::join(parts, "; "));
  }
  if (names.size() > kMostLines)
    text += fmt::format("  and {} more; -o json lists all\n", names.size() - kMostLines);
  return text;
}

}  // namespace cctl::cli
