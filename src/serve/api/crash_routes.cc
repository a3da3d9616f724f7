// The crashes of a service or an instance, on every host that has had it.
#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "ops/queries/inspect.h"
#include "protocol/exit_events.h"
#include "serve/api/host_survey.h"

namespace cctl::serve {
namespace {

struct Crash {
  HostName host;
  protocol::Event event;
};

struct HostCrashes {
  std::vector<Crash> newest{};  // oldest first
  size_t total = 0;
};

Result<HostCrashes> readCrashes(ops::HostPool& pool, const HostName& host, const Target& target,
                                WallTime since, size_t most) {
  HostCrashes found;
  std::map<int, std::pair<int, WallTime>> last_exits;  // by index; a verdict repeats its exit
  const auto on_event = [&](const protocol::Event& event) {
    if (!protocol::reportsCrash(event) || !target.covers({ServiceName(event.service), event.index}))
      return;
    const std::pair exit(event.exit->pid, event.exit->at);
    if (std::exchange(last_exits[event.index], exit) == exit) return;
    ++found.total;
    found.newest.push_back({host, event});
    if (found.newest.size() > most) found.newest.erase(found.newest.begin());
  };
  CCTL_CHECK(ops::streamEvents(pool, host, {0, since, false, {target.service.str()}}, on_event));
  return found;
}

Json crashJson(const Crash& crash) {
  const protocol::Event& event = crash.event;
  return {{"instance", InstanceId{ServiceName(event.service), event.index}.text()},
          {"host", crash.host.str()},
          {"version", event.version},
          {"exit", protocol::encode(event).at("exit")}};
}

}  // namespace

Answer getCrashes(const Call& call) {
  const Filter& filter = call.filter;
  if (!filter.service) return fail(Code::kUsage, "crashes need the parameter service");
  CCTL_CHECK(call.checkFilteredNames());
  const WallTime now = call.api.clock.wall();
  CCTL_TRY(const auto given, call.parameters.time("since", now));
  const WallTime since = given.value_or(now - std::chrono::hours(24));
  const Target target{*filter.service, filter.index};
  CCTL_TRY(const HostsOfPeriod past, hostsSince(call, target, since));

  const std::vector<HostName> hosts(past.had_it.begin(), past.had_it.end());
  CCTL_TRY(const auto threads, call.takeThreads(std::max<size_t>(hosts.size(), 1)));
  SilentSink sink;
  const auto pool = call.api.cluster.borrowHosts(sink, &call.gone);
  pool->begin(hosts, ops::Need::kShim);
  auto by_host = ops::forEachOf<HostCrashes>(*pool, hosts, [&](const HostName& host) {
    return readCrashes(*pool, host, target, since, filter.offset + filter.limit);
  });

  std::vector<std::string> unread;
  unread.reserve(past.unknown.size());
  for (const HostName& host : past.unknown) unread.push_back(host.str());
  std::vector<Crash> crashes;
  size_t total = 0;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!by_host[i]) {
      unread.push_back(hosts[i].str());
      continue;
    }
    total += by_host[i]->total;
    crashes.append_range(by_host[i]->newest);
  }
  std::ranges::sort(crashes, std::greater<>(), [](const Crash& one) { return one.event.exit->at; });
  Json list = Json::array();
  for (size_t i = filter.offset; i < crashes.size() && list.size() < filter.limit; ++i)
    list.push_back(crashJson(crashes[i]));
  return jsonResponse({{"format", 1},
                       {"total", total},
                       {"offset", filter.offset},
                       {"crashes", std::move(list)},
                       {"unread_hosts", unread}});
}

}  // namespace cctl::serve
