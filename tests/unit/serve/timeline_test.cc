#include "serve/api/timeline.h"
#include "protocol/exit_events.h"

#include <doctest/doctest.h>

#include "serve/core/outage_record.h"

namespace cctl::serve {
namespace {

ClusterEvent eventAt(int seconds, const char* kind, int index = -1) {
  return {0, WallTime(std::chrono::seconds(seconds)), kind, "host1", index < 0 ? "" : "web", index,
          ""};
}

TEST_CASE("timeline: repeated crashes of an instance fold, until it has run for a while") {
  std::vector<TimelineEntry> rows;
  for (const ClusterEvent& event :
       {eventAt(10, "crash", 0), eventAt(15, "crash", 1), eventAt(20, "crash", 0),
        eventAt(30, "crash", 0), eventAt(3'000, "crash", 0)})
    addFolded(timelineEntryOf(event), rows);
  REQUIRE(rows.size() == 3);
  CHECK(rows[1].count == 3);
  CHECK(rows[1].first_at == WallTime(Millis(10'000)));
  CHECK(rows[1].at == WallTime(Millis(30'000)));
  CHECK(rows[0].count + rows[2].count == 2);
}

TEST_CASE("timeline: a crash counts without an alert, and a requested exit does not") {
  protocol::Event exit;
  exit.kind = protocol::EventKind::kExit;
  exit.exit.emplace();
  CHECK(journalEventOf(HostName("host1"), exit).kind == "exit");
  exit.reason = protocol::kCrashReason;
  CHECK(journalEventOf(HostName("host1"), exit).kind == "crash");
  CHECK_FALSE(journalEventOf(HostName("host1"), exit).is_alert);
}

TEST_CASE("timeline: a process that has ended with its host is dated at that outage") {
  const auto dated = [](const std::vector<ClusterEvent>& outages) {
    TimelineEntry lost = timelineEntryOf(eventAt(5'000, "lost", 0));
    lost.text = protocol::kEndedWithHost;
    dateAtOutage(lost, outages);
    return lost.at;
  };
  const ClusterEvent down = eventAt(1'000, "host-down");
  CHECK(dated({down, eventAt(4'999, "host-up")}) == down.at);
  CHECK(dated({down, eventAt(1'100, "host-up")}) == eventAt(5'000, "lost").at);
}

TEST_CASE("timeline: a drain shows without the options for input and output") {
  ops::HistoryEntry entry;
  entry.change.action = "drain";
  entry.change.command =
      "clusterctl -i inventory drain host2 -o json --stop '--inventory=a b' --yes";
  CHECK(timelineEntryOf(entry).text.starts_with("drain host2 --stop by "));
}

TEST_CASE("timeline: a search finds the instance and the title of a row") {
  const std::string text = searchedText(timelineEntryOf(eventAt(10, "crash-loop", 1)));
  CHECK(text.contains("web/1 on host1"));
  CHECK(text.contains("crash loop"));
}

TEST_CASE("outages: a restarted master does not list an open outage again") {
  ClusterEvent again = eventAt(500, "host-down");
  again.may_be_known = true;
  const StoredEvents open = mergeOutages({}, {eventAt(10, "host-down")}, "master1");
  CHECK(mergeOutages(open, {again}, "master1").size() == 1);
  const StoredEvents ended = mergeOutages(open, {eventAt(100, "host-up")}, "master1");
  CHECK(mergeOutages(ended, {again}, "master1").size() == 3);
}

TEST_CASE("outages: what two masters saw is stored once, and what one saw twice is kept") {
  StoredEvents stored =
      mergeOutages({}, {eventAt(10, "host-down"), eventAt(20, "host-down")}, "master1");
  CHECK(stored.size() == 2);
  CHECK(mergeOutages(stored, {eventAt(20, "host-down")}, "master1").size() == 2);
  stored = mergeOutages(stored, {eventAt(5, "host-up"), eventAt(21, "host-down")}, "master2");
  REQUIRE(stored.size() == 3);
  CHECK(stored.front().event.kind == "host-up");
}

}  // namespace
}  // namespace cctl::serve
