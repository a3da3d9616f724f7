#include "cli/format/capacity_text.h"

#include <algorithm>
#include <set>
#include <vector>

#include "model/core/node_set.h"

namespace cctl::cli {
namespace {

constexpr size_t kMostHostsShown = 10;

std::string failoverRoomText(std::map<HostName, LossOutcome> critical, const std::string& subject,
                             const Painter& painter) {
  std::erase_if(critical, [](const auto& one) {
    return one.second.stuck.empty() && one.second.overcommitted.empty();
  });
  const std::string instances =
      "the `failover` instances" + (subject.empty() ? "" : " of " + subject);
  if (critical.empty())
    return fmt::format("without any one host, the others have room for {}\n", instances);
  std::vector<std::string> names;
  names.reserve(critical.size());
  for (const auto& [host, outcome] : critical) names.push_back(host.str());
  std::ranges::sort(names, naturalLess);
  std::string text =
      painter.paint(Style::kWarn, fmt::format("{} cannot be lost: the others lack room for {}",
                                              foldNodeSet(names), instances)) +
      "\n";
  for (size_t i = 0; i < std::min(names.size(), kMostHostsShown); ++i) {
    const LossOutcome& outcome = critical.at(HostName(names[i]));
    std::vector<std::string> parts;
    if (!outcome.stuck.empty())
      parts.push_back(fmt::format("no host could take {}", fmt::join(outcome.stuck, ", ")));
    if (!outcome.overcommitted.empty())
      parts.push_back(fmt::format("{} would overcommit a host's memory",
                                  fmt::join(outcome.overcommitted, ", ")));
    text += fmt::format("  without {}: {}\n", names[i], fmt::join(parts, "; "));
  }
  if (names.size() > kMostHostsShown)
    text += fmt::format("  and {} more; -o json lists all\n", names.size() - kMostHostsShown);
  return text;
}

std::string withoutFailoverText(const std::map<HostName, LossOutcome>& critical,
                                const Painter& painter) {
  std::vector<std::string> hosts;
  std::set<std::string> services;
  for (const auto& [host, outcome] : critical) {
    if (!outcome.without_failover.empty()) hosts.push_back(host.str());
    for (const InstanceId& id : outcome.without_failover) services.insert(id.service.str());
  }
  if (hosts.empty()) return "";
  return painter.paint(Style::kWarn,
                       fmt::format("{} cannot be lost: {} {} no `failover`, and no other host",
                                   foldNodeSet(hosts), fmt::join(services, ", "),
                                   services.size() == 1 ? "has" : "have")) +
         "\n";
}

std::string costOfZone(const serve::ZoneRisk& zone) {
  const LossOutcome& outcome = zone.outcome;
  std::vector<std::string> parts;
  if (zone.unplaced > 0) parts.push_back(humanSize(zone.unplaced) + " would lack room");
  if (!outcome.stuck.empty())
    parts.push_back(fmt::format("no host could take {}", foldNames(outcome.stuck)));
  if (!outcome.without_failover.empty())
    parts.push_back(
        fmt::format("{} would be down without `failover`", foldNames(outcome.without_failover)));
  return fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace

std::string hostLossText(const std::map<HostName, LossOutcome>& critical,
                         const std::string& subject, const Painter& painter) {
  return failoverRoomText(critical, subject, painter) + withoutFailoverText(critical, painter);
}

std::string zoneLossText(const std::vector<serve::ZoneRisk>& zones, const Painter& painter) {
  const auto brake = [](bool is_set) {
    return is_set ? "; that would set the brake, so failover would wait for you" : "";
  };
  std::string text;
  std::map<std::pair<std::string, bool>, std::vector<std::string>> dispensable;
  for (const serve::ZoneRisk& zone : zones)
    if (zone.canBeLost())
      dispensable[{zone.label, zone.sets_brake}].push_back(zone.value);
    else
      text += painter.paint(Style::kWarn, fmt::format("{} cannot be lost: {}{}", zone.name(),
                                                      costOfZone(zone), brake(zone.sets_brake))) +
              "\n";
  for (const auto& [kind, values] : dispensable)
    text += fmt::format("{} {} can be lost{}\n", kind.first, fmt::join(values, " or "),
                        brake(kind.second));
  return text;
}

}  // namespace cctl::cli
