// The timeline: journals, stored outages and the history, in one list.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "ops/queries/inspect.h"
#include "serve/api/handlers.h"
#include "serve/api/timeline.h"
#include "serve/core/outage_record.h"

namespace cctl::serve {
namespace {

constexpr size_t kTimelineServices = 20;
constexpr uint64_t kTimelineChanges = 20;     // per service
constexpr uint64_t kChangesInRange = 100;     // of one service that the request names
constexpr size_t kMostJournalRows = 100'000;  // of all hosts together

using Entries = std::vector<TimelineEntry>;

struct TimelineQuery {
  const Filter& filter;
  bool all = false;
  std::optional<WallTime> since{};
  std::optional<WallTime> until{};

  bool spans(WallTime at) const { return at >= since.value_or(at) && at <= until.value_or(at); }
  bool wants(const ClusterEvent& event) const {
    return (all || importanceOf(event) != Importance::kRoutine) && spans(event.at) &&
           (filter.covers(event.service, event.host) ||
            (!event.from.empty() && filter.covers(event.service, event.from)));
  }
  // The history of each affected service repeats a failover, and the outage of a host.
  bool hasOwnEvent(const ops::HistoryEntry& entry) const {
    const std::string& action = entry.change.action;
    return !all && (action == "failover" || (action == "host-down" && !filter.service));
  }
  void add(const ClusterEvent& event, Entries& entries) const {
    if (!wants(event)) return;
    if (all)
      entries.push_back(timelineEntryOf(event));
    else
      addFolded(timelineEntryOf(event), entries);
  }
};

// Those whose history the timeline includes.
std::vector<ServiceName> timelineServices(const ClusterSnapshot& snapshot, const Filter& filter) {
  if (filter.host || !snapshot.master.has_quorum) return {};
  if (filter.service) return {*filter.service};
  std::multimap<WallTime, ServiceName, std::greater<>> by_time;
  for (const auto& [name, view] : snapshot.services) {
    const ops::Desired& desired = view->desired;
    const bool is_recent = desired.good.empty() || !desired.rolling_to.empty();
    by_time.emplace(is_recent ? WallTime::max() : desired.good.front().at, name);
  }
  std::vector<ServiceName> services;
  for (const auto& [time, name] : by_time)
    if (services.size() < kTimelineServices) services.push_back(name);
  return services;
}

void addHistory(const Call& call, const TimelineQuery& query, Entries& entries) {
  const std::vector<ServiceName> services =
      timelineServices(*call.api.cluster.model().snapshot(), query.filter);
  const uint64_t changes = query.since && query.filter.service ? kChangesInRange : kTimelineChanges;
  std::vector<Result<ops::History>> histories(services.size());
  registry::Registers& registers = call.api.cluster.registers();
  ops::systemRuntime().forEach(services.size(), registers.concurrency(), [&](size_t i) {
    histories[i] = ops::readHistory(registers, services[i], changes);
  });
  for (const Result<ops::History>& history : histories) {
    if (!history) continue;  // the events matter most when the registry is in trouble
    for (const ops::HistoryEntry& entry : history->entries)
      if (query.spans(entry.change.began) && !query.hasOwnEvent(entry))
        entries.push_back(timelineEntryOf(entry));
  }
}

// By host. Those that do not answer are missing.
std::map<HostName, Entries> readJournals(const Call& call, const TimelineQuery& query,
                                         std::vector<std::string>& warnings) {
  std::vector<HostName> hosts;
  const auto snapshot = call.api.cluster.model().snapshot();
  for (const auto& [name, host] : snapshot->hosts)
    if (query.filter.host.value_or(name) == name) hosts.push_back(name);
  const size_t most = kMostJournalRows / std::max<size_t>(hosts.size(), 1);
  SilentSink sink;
  const auto pool = call.api.cluster.borrowHosts(sink, &call.gone);
  auto journals =
      ops::forEachOf<Entries>(*pool, hosts, [&](const HostName& host) -> Result<Entries> {
        Entries entries;
        CCTL_CHECK(ops::streamEvents(*pool, host, {0, query.since, false}, [&](const auto& event) {
          if (event.kind != protocol::EventKind::kNames)
            query.add(journalEventOf(host, event), entries);
          if (entries.size() > 2 * most)
            entries.erase(entries.begin(), entries.end() - static_cast<long>(most) - 1);
        }));
        return entries;
      });
  std::map<HostName, Entries> answered;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!journals[i])
      warnings.push_back(fmt::format("the journal of {} cannot be read now", hosts[i]));
    else if (journals[i]->size() > most)
      warnings.push_back(
          fmt::format("older events of {} may be left out; narrow the range", hosts[i]));
    if (journals[i]) answered.emplace(hosts[i], std::move(*journals[i]));
  }
  return answered;
}

}  // namespace

// Without a range, the journals' part comes from memory.
Answer getTimeline(const Call& call) {
  TimelineQuery query{call.filter};
  const WallTime now = call.api.clock.wall();
  CCTL_TRY(query.all, call.parameters.flag("all"));
  CCTL_TRY(query.since, call.parameters.time("since", now));
  CCTL_TRY(query.until, call.parameters.time("until", now));
  if (query.since && query.until && *query.until < *query.since)
    return fail(Code::kUsage, "the range ends before it begins");
  CCTL_TRY(const auto threads, call.takeThreads(query.since ? call.countHosts() : 1));
  std::vector<std::string> warnings;
  std::map<HostName, Entries> journals;
  if (query.since) journals = readJournals(call, query, warnings);

  ClusterModel& model = call.api.cluster.model();
  Entries entries;
  std::map<std::string, Entries> remembered;
  std::vector<ClusterEvent> outages;
  std::vector<ClusterEvent> events = model.eventsAfter(0);
  std::ranges::stable_sort(events, {}, &ClusterEvent::at);
  for (const ClusterEvent& event : events)
    if (isOutageEvent(event))
      outages.push_back(event);
    else if (event.journal_seq == 0 || !journals.contains(HostName(event.host)))
      query.add(event, remembered[event.host]);
  const MasterView master = model.master();
  Result<StoredEvents> stored = fail(Code::kNoQuorum, "the registry has no quorum");
  if (master.has_quorum) stored = readOutages(call.api.cluster.registers());
  if (!stored) warnings.push_back("stored outages cannot be read: " + stored.error().message);
  std::vector<ClusterEvent> all_outages;
  for (StoredEvent& one : mergeOutages(stored.value_or(StoredEvents()), outages, master.name))
    query.add(all_outages.emplace_back(std::move(one.event)), entries);
  for (auto& [host, some] : journals) std::ranges::move(some, std::back_inserter(entries));
  for (auto& [host, some] : remembered) std::ranges::move(some, std::back_inserter(entries));
  for (TimelineEntry& entry : entries) dateAtOutage(entry, all_outages);
  addHistory(call, query, entries);

  std::reverse(entries.begin(), entries.end());
  std::ranges::stable_sort(entries, std::greater<>(), &TimelineEntry::at);
  Page page(call.filter);
  for (const TimelineEntry& entry : entries)
    if (call.filter.searchFinds({searchedText(entry)}) && page.wantsNext())
      page.add(timelineJson(entry));
  return page.response("entries", {{"warnings", warnings}});
}

}  // namespace cctl::serve
