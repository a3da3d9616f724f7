#include "serve/alerts/deploy_events.h"

#include <algorithm>

namespace cctl::serve {
namespace {

constexpr uint64_t kMostEntriesPerPoll = 20;
// Covers a change of the leader. Older entries are no news to a target that was just added.
constexpr Millis kOldestDeployNews = std::chrono::minutes(5);

bool wantsDeploys(const Inventory& inventory) {
  return std::ranges::any_of(inventory.leader_alerts, [](const LeaderAlert& rule) {
    return rule.on.contains(LeaderEvent::kDeploy) || rule.on.contains(LeaderEvent::kDeployFailed);
  });
}

}  // namespace

std::optional<ClusterEvent> deployEventOf(const ops::HistoryEntry& entry) {
  const ops::ChangeRecord& change = entry.change;
  if (!change.isDeploy() && !change.goesBack()) return std::nullopt;
  const bool has_failed =
      entry.end.ending != ops::Ending::kDone && entry.end.detail != ops::kStoppedAfterCanary;
  std::string text = change.action;
  if (!change.from.empty() && change.from != change.to) text += " from " + change.from;
  if (!change.to.empty()) text += " to " + change.to;
  text += fmt::format(" by {}: {}", change.actor(), ops::endingName(entry.end.ending));
  if (!entry.end.detail.empty()) text += "; " + entry.end.detail;
  return ClusterEvent{.at = entry.ended,
                      .kind = std::string(leaderEventName(has_failed ? LeaderEvent::kDeployFailed
                                                                     : LeaderEvent::kDeploy)),
                      .host = "",
                      .service = entry.service.str(),
                      .text = std::move(text),
                      .is_alert = true};
}

std::vector<ClusterEvent> DeployEvents::poll(registry::Registers& registers,
                                             const Inventory& inventory, WallTime now) {
  if (!wantsDeploys(inventory)) {
    next_.clear();
    return {};
  }
  std::vector<ServiceName> services;
  for (const auto& [name, manifest] : inventory.services) services.push_back(name);
  std::vector<ClusterEvent> events;
  for (const auto& [service, next] : ops::nextHistoryNumbers(registers, services)) {
    const uint64_t first = next_.contains(service) ? next_.at(service) : 0;
    if (first == next) continue;
    const auto history = ops::readHistory(registers, service, kMostEntriesPerPoll);
    if (!history) continue;
    next_[service] = next;
    for (const ops::HistoryEntry& entry : history->entries)
      if (auto event = deployEventOf(entry);
          event && entry.number >= first && (first > 0 || now - entry.ended < kOldestDeployNews))
        events.push_back(std::move(*event));
  }
  return events;
}

}  // namespace cctl::serve
