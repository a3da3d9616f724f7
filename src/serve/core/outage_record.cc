#include "serve/core/outage_record.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/stored_format.h"

namespace cctl::serve {
namespace {

constexpr char kOutagesKey[] = "outages";
constexpr int kOutagesFormat = 1;
constexpr size_t kLongestOutageText = 200;
constexpr size_t kMostOutageBytes = 200'000;
constexpr Millis kRecordEvery{1'000};
constexpr Millis kSameVerdictWithin{30'000};  // of two masters

bool isSameEvent(const StoredEvent& stored, const ClusterEvent& own, const std::string& by) {
  const ClusterEvent& known = stored.event;
  const Millis apart = std::chrono::abs(known.at - own.at);
  return std::tie(known.kind, known.host, known.service, known.index) ==
             std::tie(own.kind, own.host, own.service, own.index) &&
         apart <= (stored.by == by ? Millis(0) : kSameVerdictWithin);
}

// Whether an earlier master has reported this outage, and none has reported its end.
bool continuesOutage(const StoredEvents& stored, const ClusterEvent& own) {
  if (!own.may_be_known) return false;
  const auto last = std::find_if(stored.rbegin(), stored.rend(), [&](const StoredEvent& one) {
    return one.event.host == own.host && one.event.service == own.service && one.event.at < own.at;
  });
  return last != stored.rend() && last->event.kind == own.kind;
}

Result<StoredEvents> decodeOutages(const protocol::RegisterValue& value) {
  StoredEvents events;
  if (value.value.isNull()) return events;
  CCTL_TRY(const Json json, parseJson(value.value.text));
  CCTL_CHECK(refuseNewerFormat(json, kOutagesFormat, "register outages"));
  try {
    for (const Json& one : json.at("events")) {
      events.push_back(
          {{0, parseTime(one.at("at").get<std::string>()).value_or(WallTime{}), one.at("kind"),
            one.at("host"), one.at("service"), one.at("index"), one.at("text")},
           one.at("by")});
      events.back().event.from = one.value("from", "");
    }
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register outages: {}", jsonProblem(error));
  }
  return events;
}

// Drops the oldest events beyond the limits.
JsonText encodeOutages(const StoredEvents& events) {
  Json list = Json::array();
  size_t bytes = 0;
  for (auto one = events.rbegin(); one != events.rend() && list.size() < kMostStoredEvents; ++one) {
    const ClusterEvent& event = one->event;
    Json json = {{"at", formatTime(event.at)},
                 {"kind", event.kind},
                 {"host", event.host},
                 {"service", event.service},
                 {"index", event.index},
                 {"text", event.text.substr(0, kLongestOutageText)},
                 {"by", one->by}};
    if (!event.from.empty()) json["from"] = event.from;
    bytes += dumpJson(json).size();
    if (bytes > kMostOutageBytes) break;
    list.push_back(std::move(json));
  }
  std::reverse(list.begin(), list.end());
  return {dumpJson({{"format", kOutagesFormat}, {"events", list}})};
}

}  // namespace

bool isOutageEvent(const ClusterEvent& event) {
  return event.journal_seq == 0 && event.kind != "leader";
}

StoredEvents mergeOutages(StoredEvents stored, const std::vector<ClusterEvent>& own,
                          const std::string& by) {
  const auto known = std::ssize(stored);
  for (const ClusterEvent& event : own)
    if (!continuesOutage(stored, event) &&
        std::none_of(stored.begin(), stored.begin() + known,
                     [&](const StoredEvent& one) { return isSameEvent(one, event, by); }))
      stored.push_back({event, by});
  std::stable_sort(stored.begin(), stored.end(),
                   [](const auto& a, const auto& b) { return a.event.at < b.event.at; });
  return stored;
}

Result<StoredEvents> readOutages(registry::Registers& registers) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(kOutagesKey));
  return decodeOutages(value);
}

Result<void> recordOutages(registry::Registers& registers, const std::vector<ClusterEvent>& own,
                           const std::string& by) {
  const auto add = [&](const protocol::RegisterValue& value) -> Result<JsonText> {
    CCTL_TRY(StoredEvents stored, decodeOutages(value));
    return encodeOutages(mergeOutages(std::move(stored), own, by));
  };
  CCTL_CHECK(registry::update(registers, kOutagesKey, add));
  return {};
}

OutageRecorder::OutageRecorder(ClusterAccess& cluster)
    : cluster_(cluster), summaries_(cluster.model()) {
  ticker_ = ops::systemRuntime().every(kRecordEvery, [this] {
    turn();
    return true;
  });
}

void OutageRecorder::finish() {
  ticker_.reset();
  turn();
}

// A failed write is repeated at the next turn.
void OutageRecorder::turn() {
  const WallTime now = SystemClock().wall();
  for (ClusterEvent& event : services_.follow(*summaries_.current(), now))
    cluster_.model().addEvent(std::move(event));
  for (ClusterEvent& event : cluster_.model().eventsAfter(last_event_)) {
    last_event_ = event.id;
    if (isOutageEvent(event)) pending_.push_back(std::move(event));
  }
  const MasterView master = cluster_.model().master();
  if (master.has_quorum && !master.leads && !master.leader.empty())
    std::erase_if(pending_, [&](const auto& one) { return now - one.at > kSameVerdictWithin; });
  if (pending_.size() > kMostStoredEvents)
    pending_.erase(pending_.begin(), pending_.end() - kMostStoredEvents);
  if (pending_.empty() || !master.leads || !master.has_quorum) return;
  if (recordOutages(cluster_.registers(), pending_, master.name)) pending_.clear();
}

}  // namespace cctl::serve
