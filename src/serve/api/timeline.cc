#include "serve/api/timeline.h"

#include <algorithm>
#include <array>
#include <iomanip>
#include <nlohmann/json.hpp>
#include <sstream>

#include "protocol/exit_events.h"

namespace cctl::serve {
namespace {

constexpr std::ptrdiff_t kFoldWithinRows = 200;

struct NotableKind {
  std::string_view kind;
  std::string_view category;
  Importance importance;
};
constexpr std::array<NotableKind, 21> kNotableKinds = {{
    {"crash", "instance", Importance::kWarning},
    {"crash-loop", "instance", Importance::kCritical},
    {"failed", "instance", Importance::kCritical},
    {"unhealthy", "instance", Importance::kWarning},
    {"healthy", "instance", Importance::kInfo},
    {"refused", "instance", Importance::kWarning},
    {"lost", "instance", Importance::kWarning},
    {"service-down", "instance", Importance::kCritical},
    {"service-up", "instance", Importance::kInfo},
    {"hook", "host", Importance::kWarning},
    {"view", "host", Importance::kWarning},
    {"shim-start", "host", Importance::kInfo},
    {"host-down", "host", Importance::kCritical},
    {"host-unreachable", "host", Importance::kWarning},
    {"host-up", "host", Importance::kInfo},
    {"failover", "failover", Importance::kWarning},
    {"failover-failed", "failover", Importance::kCritical},
    {"brake", "failover", Importance::kCritical},
    {"leader", "master", Importance::kInfo},
    {"no-quorum", "master", Importance::kCritical},
    {"quorum", "master", Importance::kInfo},
}};

const NotableKind* findNotable(std::string_view kind) {
  for (const NotableKind& notable : kNotableKinds)
    if (notable.kind == kind) return &notable;
  return nullptr;
}

NotableKind classifyEvent(const ClusterEvent& event) {
  if (const NotableKind* notable = findNotable(event.kind)) return *notable;
  if (event.journal_seq == 0) return {"", "master", Importance::kInfo};
  return {"", event.service.empty() ? "host" : "instance", Importance::kRoutine};
}

// The typed command from its verb on, without the options that say nothing about the change.
std::string plainCommand(const std::string& typed, const std::string& verb) {
  std::istringstream words(typed.substr(typed.find(" " + verb + " ")));
  std::vector<std::string> kept;
  for (std::string word; words >> std::quoted(word, '\'');) {
    const std::string name = word.substr(0, word.find('='));
    const bool is_general =
        name == "-i" || name == "--inventory" || name == "-o" || name == "--output";
    if (is_general && name == word) words >> std::quoted(word, '\'');
    if (!is_general && name != "-y" && name != "--yes") kept.push_back(word);
  }
  return fmt::format("{}", fmt::join(kept, " "));
}

// "deploy 1.0 → 1.1". If no version says what was done, the command does: "scale api 8".
std::string changeSummary(const ops::ChangeRecord& change) {
  constexpr std::array<std::string_view, 8> kWithoutVersion = {
      "scale", "drain", "undrain", "stop", "start", "restart", "migrate", "rebalance"};
  if (const std::string typed = change.command + " ";
      std::ranges::contains(kWithoutVersion, change.action) &&
      typed.contains(" " + change.action + " "))
    return plainCommand(typed, change.action);
  std::string text = change.action;
  if (!change.to.empty() && !change.from.empty() && change.from != change.to)
    text += fmt::format(" {} →", change.from);
  if (!change.to.empty()) text += " " + change.to;
  return text;
}

}  // namespace

Importance importanceOf(const ClusterEvent& event) { return classifyEvent(event).importance; }

TimelineEntry timelineEntryOf(const ClusterEvent& event) {
  const NotableKind notable = classifyEvent(event);
  // An event from a journal or from the register has no number in this process.
  return {
      event.id != 0
          ? fmt::format("event/{}", event.id)
          : fmt::format("event/{}/{}/{}/{}/{}", event.host, event.journal_seq, event.kind,
                        InstanceId{ServiceName(event.service), event.index}, formatTime(event.at)),
      event.at,
      notable.category,
      event.kind,
      notable.importance,
      event.service,
      event.index >= 0 ? std::optional(event.index) : std::nullopt,
      event.host,
      event.text};
}

TimelineEntry timelineEntryOf(const ops::HistoryEntry& entry) {
  const ops::ChangeRecord& change = entry.change;
  std::string text = changeSummary(change);
  text += fmt::format(" by {}: {}", change.actor(), ops::endingName(entry.end.ending));
  const std::string& detail = entry.end.detail;
  if (!detail.empty()) text += "; " + detail.substr(0, detail.find('\n'));
  // The leader records a host failure or a failover in the history under its event's name.
  const NotableKind* notable = findNotable(change.action);
  const bool is_done = entry.end.ending == ops::Ending::kDone;
  return {fmt::format("history/{}/{}", entry.service, entry.number),
          change.began,
          notable != nullptr ? notable->category : "change",
          change.action,
          is_done ? Importance::kInfo : Importance::kWarning,
          entry.service.str(),
          std::nullopt,
          "",
          text};
}

void dateAtOutage(TimelineEntry& entry, const std::vector<ClusterEvent>& outages) {
  constexpr Millis kBootSlack = std::chrono::minutes(1);  // a master may hear of the boot first
  if (entry.text != protocol::kEndedWithHost) return;
  std::optional<WallTime> began;
  for (const ClusterEvent& event : outages) {
    if (event.host != entry.host || event.at > entry.at) continue;
    if (event.kind == "host-up" && entry.at - event.at > kBootSlack) began.reset();
    if (event.kind == "host-down" || event.kind == "host-unreachable")
      began = began.value_or(event.at);
  }
  entry.at = began.value_or(entry.at);
}

std::string searchedText(const TimelineEntry& entry) {
  std::string title = entry.kind;
  std::ranges::replace(title, '-', ' ');
  return fmt::format("{} {} {}{}{}{} {}", entry.kind, title, entry.service,
                     entry.index ? fmt::format("/{}", *entry.index) : "",
                     entry.service.empty() || entry.host.empty() ? "" : " on ", entry.host,
                     entry.text);
}

Json timelineJson(const TimelineEntry& entry) {
  constexpr std::array<std::string_view, 4> kSeverities = {"info", "info", "warning", "critical"};
  return {{"id", entry.id},
          {"at", formatTime(entry.at)},
          {"category", entry.category},
          {"kind", entry.kind},
          {"severity", kSeverities.at(static_cast<size_t>(entry.importance))},
          {"service", entry.service},
          {"index", entry.index ? Json(*entry.index) : Json()},
          {"host", entry.host},
          {"text", entry.text},
          {"count", entry.count},
          {"first_at", formatTime(entry.first_at.value_or(entry.at))}};
}

void addFolded(TimelineEntry entry, std::vector<TimelineEntry>& entries) {
  const bool repeats = entry.index && (entry.kind == "crash" || entry.kind == "unhealthy" ||
                                       entry.kind == "healthy");
  const auto searched = std::min(std::ssize(entries), kFoldWithinRows);
  const auto earlier =
      std::find_if(entries.rbegin(), entries.rbegin() + searched, [&](const auto& one) {
        return repeats && entry.at - one.at <= protocol::CrashSeries::kStableAfter &&
               std::tie(one.kind, one.service, one.index, one.host) ==
                   std::tie(entry.kind, entry.service, entry.index, entry.host);
      });
  if (earlier != entries.rbegin() + searched) {
    entry.count = earlier->count + 1;
    entry.first_at = earlier->first_at.value_or(earlier->at);
    entries.erase(std::next(earlier).base());
  }
  entries.push_back(std::move(entry));
}

}  // namespace cctl::serve
