#include "ops/queries/past_clients.h"

#include <algorithm>

#include "ops/ingress/proxy_counts.h"
#include "ops/queries/host_records.h"

namespace cctl::ops {
namespace {

using std::chrono::minutes;

constexpr Millis kBusyRoute{15'000};
constexpr Millis kAskBusyEvery{500};

// A record ends at the time of the request, so no gap follows its last span.
std::vector<protocol::TimeSpan> gapsOf(const std::vector<protocol::TimeSpan>& recorded,
                                       WallTime since) {
  std::vector<protocol::TimeSpan> gaps;
  WallTime covered = since;
  for (const protocol::TimeSpan& span : recorded) {
    if (span.from > covered)
      gaps.push_back({std::chrono::floor<minutes>(covered), std::chrono::ceil<minutes>(span.from)});
    covered = std::max(covered, span.to);
  }
  return gaps;
}

HostName hostOfPeer(const std::map<HostName, HostUses>& hosts, const HostName& server,
                    const std::string& address) {
  const auto has_address = [&](const HostUses& host) {
    return std::ranges::count(host.addresses, address) > 0;
  };
  if (address.starts_with("127.") || address == "::1" || has_address(hosts.at(server)))
    return server;
  for (const auto& [name, host] : hosts)
    if (has_address(host)) return name;
  return {};
}

}  // namespace

PastClients joinUses(const std::map<HostName, HostUses>& hosts, WallTime since) {
  std::map<std::tuple<std::string, std::string, HostName>, PastClient> clients;
  std::map<std::pair<WallTime, WallTime>, std::vector<HostName>> gaps;
  for (const auto& [host, uses] : hosts) {
    for (const protocol::TimeSpan& gap : gapsOf(uses.reply.recorded, since))
      gaps[{gap.from, gap.to}].push_back(host);
    for (const protocol::ServiceUse& use : uses.reply.uses) {
      if (use.client == use.service) continue;
      const HostName peer =
          use.kind == protocol::kDirectUse ? hostOfPeer(hosts, host, use.client) : HostName();
      PastClient& client =
          clients.try_emplace({use.kind, use.client, peer}, PastClient{use.kind, use.client, peer})
              .first->second;
      client.seen_on.insert(host);
      client.count += use.count;
      client.last = std::max(client.last, use.last);
    }
  }
  PastClients past{since};
  for (auto& [key, client] : clients) past.clients.push_back(std::move(client));
  for (auto& [span, names] : gaps)
    past.gaps.push_back({{span.first, span.second}, std::move(names)});
  std::ranges::stable_sort(past.clients, std::greater(), &PastClient::last);
  std::ranges::stable_sort(past.gaps, std::greater(),
                           [](const RecordGap& gap) { return gap.span.to - gap.span.from; });
  return past;
}

PastClients findPastClients(Operation& operation, const ServiceName& service, WallTime since) {
  HostErrors unknown;
  std::map<HostName, HostUses> hosts;
  for (auto& [name, reply] :
       askRecords<protocol::UsesReply>(operation, allHosts(operation.inventory()),
                                       protocol::UsesRequest{service.str(), since}, unknown)) {
    HostUses& uses = hosts[name] = {std::move(reply)};
    if (const auto host = operation.fleet.await(name)) uses.addresses = (*host)->hello.addresses;
  }
  PastClients past = joinUses(hosts, since);
  past.unknown = std::move(unknown);
  return past;
}

std::vector<std::string> findBusyRoutes(Operation& operation, const ServiceName& service) {
  const Timer patience(operation.runtime(), kBusyRoute);
  for (;;) {
    const protocol::TrafficReply traffic =
        totalTraffic(operation, proxyHostsOf(operation.inventory()),
                     {.service = service.str(), .is_fresh = true});
    std::vector<std::string> busy;
    for (const protocol::RouteTraffic& route : traffic.routes)
      if (route.busy_for >= kBusyRoute) busy.push_back(route.route);
    if (!busy.empty() ||
        std::ranges::none_of(traffic.routes, &protocol::RouteTraffic::may_be_busy) ||
        patience.passed() || !operation.runtime().sleep(kAskBusyEvery, operation.cancel))
      return busy;
  }
}

}  // namespace cctl::ops
