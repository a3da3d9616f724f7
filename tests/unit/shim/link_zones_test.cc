// How a link divides its connections among zones, and around an endpoint that fails fast.
#include <doctest/doctest.h>

#include <list>
#include <map>

#include "shim/forward/balancer.h"
#include "shim/links/link_rules.h"

namespace cctl::shim {
namespace {

// Each letter is the zone of one server or client. The link is in zone a.
Balancer balancerAmong(const std::string& servers, const std::string& clients) {
  std::vector<Destination> destinations;
  std::vector<protocol::TcpAddress> addresses;
  for (const char zone : servers) {
    addresses.push_back({std::string(1, zone), static_cast<int>(addresses.size())});
    destinations.push_back({{}, {}, addresses.back(), false, std::string(1, zone)});
  }
  std::vector<Endpoint> asking;
  for (const char zone : clients) asking.emplace_back().spread = std::string(1, zone);
  protocol::Link link;
  link.zone = "a";
  Balancer balancer;
  balancer.setReady(addresses);
  balancer.setZones(shareAmongZones(link, destinations, asking));
  return balancer;
}

// Of 100 connections.
std::string connectionsByZone(const std::string& servers, const std::string& clients) {
  Balancer balancer = balancerAmong(servers, clients);
  std::map<std::string, int> counts;
  for (int i = 0; i < 100; ++i) ++counts[balancer.pick(0, {}, SteadyTime()).value()->address.ip];
  std::string text;
  for (const auto& [zone, count] : counts) text += fmt::format("{}{} ", zone, count);
  return text;
}

// Requests take 900 ms, and 50 begin each second. The server with port 0 resets them.
int countResetOfThousand(Balancer& balancer) {
  std::list<std::pair<SteadyTime, BackendUse>> open;
  int reset = 0;
  SteadyTime now;
  for (int i = 0; i < 1'000; ++i, now += Millis(20)) {
    while (!open.empty() && open.front().first <= now) open.pop_front();
    BackendUse use = balancer.pick(0, {}, now).value();
    if (use->address.port != 0) {
      open.emplace_back(now + Millis(900), std::move(use));
      continue;
    }
    use->penalize(now);
    ++reset;
  }
  return reset;
}

TEST_CASE("links: a zone keeps as many connections as its share of the servers can take") {
  CHECK(connectionsByZone("abc", "abc") == "a100 ");
  CHECK(connectionsByZone("aab", "ab") == "a100 ");
  CHECK(connectionsByZone("abbb", "ab") == "a50 b50 ");
  CHECK(connectionsByZone("abbc", "aabc") == "a50 b50 ");
  CHECK(connectionsByZone("bc", "abc") == "b50 c50 ");
  CHECK(connectionsByZone("abbb", "") == "a100 ");
}

TEST_CASE("links: an endpoint that fails fast attracts no clients, also in their own zone") {
  Balancer preferring = balancerAmong("abc", "abc");
  CHECK(countResetOfThousand(preferring) < 100);
  Balancer plain = balancerAmong("abc", "abc");
  plain.setZones({});
  const int reset = countResetOfThousand(plain);
  CHECK(reset < 100);
  CHECK(reset > 30);  // it is tried again
}

}  // namespace
}  // namespace cctl::shim
