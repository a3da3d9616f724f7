// One shape for the master's events and the entries of the history.
#pragma once

#include <optional>
#include <string>

#include "base/json.h"
#include "ops/state/history.h"
#include "serve/core/cluster_model.h"

namespace cctl::serve {

// kRoutine appears as "info", and only on request.
enum class Importance { kRoutine, kInfo, kWarning, kCritical };

struct TimelineEntry {
  std::string id;
  WallTime at{};
  std::string_view category;
  std::string kind;
  Importance importance = Importance::kRoutine;
  std::string service;
  std::optional<int> index;
  std::string host;
  std::string text;
  int count = 1;  // of the events that are folded into it; `at` and `text` are the last one's
  std::optional<WallTime> first_at{};
};

Importance importanceOf(const ClusterEvent& event);
TimelineEntry timelineEntryOf(const ClusterEvent& event);
TimelineEntry timelineEntryOf(const ops::HistoryEntry& entry);
// Appends it to the earlier entries of its host. A repeated crash replaces the one before.
void addFolded(TimelineEntry entry, std::vector<TimelineEntry>& entries);
// A shim reports a process that has ended with its host only after the next boot. This moves such
// an entry to the time when that host's outage began, if `outages`, oldest first, have it.
void dateAtOutage(TimelineEntry& entry, const std::vector<ClusterEvent>& outages);
// All that the page shows of it, for a search.
std::string searchedText(const TimelineEntry& entry);
Json timelineJson(const TimelineEntry& entry);

}  // namespace cctl::serve
