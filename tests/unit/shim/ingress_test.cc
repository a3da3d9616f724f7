// The config and the runtime commands of the ingress proxy.
#include <doctest/doctest.h>

#include "shim/ingress/freeze_watch.h"
#include "shim/ingress/old_haproxy.h"
#include "shim/ingress/proxy_commands.h"
#include "shim/ingress/proxy_listener.h"
#include "shim/ingress/silent_peers.h"

namespace cctl::shim::ingress_test {
namespace {

const protocol::IngressTable kTable{
    {{"a.test", "/", "web", "http"}, {"a.test", "/v1", "api", "http"}}};

TEST_CASE("ingress: only a change of routes needs a reload") {
  const ProxyConfig config = proxyConfig(kTable, {}, {});
  protocol::IngressTable table = kTable;
  table.certificates["a.test"] = std::string(64, 'a');
  CHECK(proxyConfig(table, {{"web:http", {{"10.0.0.1:80"}, true}}}, {}).stamp == config.stamp);
  table.routes.pop_back();
  CHECK(proxyConfig(table, {}, {}).stamp != config.stamp);
  CHECK(stampOfProxyConfig(config.text) == config.stamp);
  CHECK(stampOfProxyConfig(config.text.substr(0, config.text.size() - 2)).empty());
  CHECK(config.text.find("str(api:http") > config.text.find("str(web:http"));
}

TEST_CASE("ingress: a silent proxy is restarted only if it neither runs nor waits for a CPU") {
  FreezeWatch frozen, busy, starved;
  SteadyTime now{};
  for (uint64_t round = 0; round < 4; ++round, now += Millis(5'000)) {
    CHECK_FALSE(frozen.needsRestart());
    frozen.record(WorkerActivity{.pid = 7}, now);
    busy.record(WorkerActivity{.pid = 7, .switches = round}, now);
    starved.record(WorkerActivity{.pid = 7, .is_runnable = true}, now);
    CHECK(frozen.isFrozen() == (round > 0));
    CHECK_FALSE(busy.isFrozen());
    CHECK_FALSE(starved.isFrozen());
  }
  CHECK(frozen.needsRestart());
  frozen.record(std::nullopt, now);
  CHECK_FALSE(frozen.isFrozen());
}

TEST_CASE("ingress: flaws depend on the version, and on where HTTP/2 stays on") {
  protocol::IngressTable table = kTable;
  CHECK(flawsOfProxy("2.6.12-1", table, {}).empty());
  table.certificates["a.test"] = "digest";
  CHECK(flawsOfProxy("2.6.12-1", table, {}).size() == 1);
  CHECK(flawsOfProxy("2.6.12-1", table, {.http2 = protocol::kHttp2Auto}).empty());
  CHECK(flawsOfProxy("2.8.5", table, {}).empty());
  table.routes[0].options.h2c = true;
  CHECK(flawsOfProxy("2.6.12-1", table, {.http2 = protocol::kHttp2Off}).size() == 2);
  CHECK(flawsOfProxy("2.8.5", table, {}).size() == 1);
  for (const char* version : {"", "2.8.10", "3.0.11-1", "3.3-dev1"})
    CHECK(flawsOfProxy(version, table, {}).empty());
}

TEST_CASE("ingress: a wildcard certificate offers HTTP/2 if an h2c route depends on it") {
  protocol::IngressTable table = kTable;
  table.routes[0].options.h2c = true;
  CHECK(certificateNeedsHttp2(table, "*.test"));
  table.certificates["a.test"] = "digest";
  CHECK(certificateNeedsHttp2(table, "a.test"));
  CHECK_FALSE(certificateNeedsHttp2(table, "*.test"));
  CHECK_FALSE(certificateNeedsHttp2(table, "b.test"));
}

TEST_CASE("ingress: the shim validates a table itself") {
  using protocol::IngressRoute;
  CHECK(checkIngressTable(kTable));
  for (const auto field :
       {&IngressRoute::host, &IngressRoute::path, &IngressRoute::service, &IngressRoute::port}) {
    protocol::IngressTable table = kTable;
    table.routes[1].*field += "\nglobal";
    CHECK_FALSE(checkIngressTable(table));
  }
  CHECK_FALSE(checkIngressTable({.trusted_proxies = {"-f x"}}));
  CHECK_FALSE(checkIngressTable({.health_path = "/a b"}));
  CHECK_FALSE(
      checkIngressTable({{{"a.test", "/", "web", "http", false, {.redirect_to = "%[src]"}}}}));
  CHECK_FALSE(checkIngressTable({.thumbprint = "%[src]"}));
  CHECK_FALSE(checkIngressTable({.certificates = {{"../a", std::string(64, 'a')}}}));
}

TEST_CASE("ingress: a new server is ready before an old one is disabled") {
  ObservedProxy proxy;
  proxy.backends = {"web"};
  proxy.servers = {{"old", "", 0, HaproxyState::kReady, "web"},
                   {"older", "", 0, HaproxyState::kMaint, "web"},
                   {"10.0.0.1:80", "", 0, HaproxyState::kReady, "web"},
                   {"current", "", 0, HaproxyState::kReady, "successor"}};
  const ServerCommands commands =
      serverCommands({{"web", {.targets = {"10.0.0.1:80", "[fd00::1]:80"}}},
                      {"unloaded", {.targets = {"10.0.0.2:80"}}}},
                     proxy);
  REQUIRE(commands.required.size() == 3);
  CHECK(commands.required[0].starts_with("add server web/fd00::1:80 [fd00::1]:80 "));
  CHECK(commands.required[1].ends_with("web/fd00::1:80 state ready"));
  CHECK(commands.required[2] == "set server web/old state maint");
  CHECK(commands.cleanup == std::vector<std::string>{"del server web/older"});
}

TEST_CASE("ingress: a route whose users are missing admits nobody") {
  protocol::IngressRoute route = kTable.routes[0];
  const auto denies = [&] { return backendRules(kTable, route, {}).contains("deny_status 503\n"); };
  CHECK_FALSE(denies());
  route.options.basic_auth = true;
  CHECK(denies());
}

TEST_CASE("ingress: a port's name is not taken for an option") {
  const std::string backend =
      proxyBackendName({"a.test", "/", "web", "sticky", false, {.h2c = true}});
  CHECK(poolOfBackend(backend) == "web:sticky");
  CHECK_FALSE(isStickyBackend(backend));
}

TEST_CASE("ingress: sessions end only if their server is down and answers on no connection") {
  const auto row = [](int port, int repeats) {
    return fmt::format("0: 0A00000A:{:04X} 0B00000B:0050 01 0:0 01:0 {:08X} 0 0 7\n", port,
                       repeats);
  };
  CHECK(silentPeersIn(row(1, 2)).empty());
  CHECK(silentPeersIn(row(1, 10) + row(2, 0)).empty());
  const std::set<std::string> silent = silentPeersIn(row(1, 10) + row(2, 1));
  ObservedProxy proxy;
  proxy.servers = {{"a", "11.0.0.11", 80, HaproxyState::kReady, "web"},
                   {"b", "11.0.0.11", 81, HaproxyState::kMaint, "web", true}};
  CHECK(sessionCommands(proxy, silent).empty());
  proxy.servers[0].is_down = true;
  CHECK(sessionCommands(proxy, silent) ==
        std::vector<std::string>{"shutdown sessions server web/a"});
}

TEST_CASE("ingress: traffic is counted across a wrap and a reload") {
  const auto at = [](int second) { return WallTime(std::chrono::seconds(second)); };
  const std::string key = proxyRouteKey(kTable.routes[0]);
  TrafficHistory history;
  history.record("1", {{key, {.requests = UINT32_MAX - 9}}}, at(0));
  history.record("1", {{key, {.requests = 10}}}, at(5));
  history.record("2", {{key, {30, 10, 20, 5'000}}}, at(10));
  const protocol::TrafficReply reply = history.report(kTable, {"web", "", true}, at(15));
  REQUIRE(reply.routes.size() == 1);
  CHECK(reply.routes[0].total.requests == 50);
  CHECK(reply.routes[0].rate.responseSeconds().value() == doctest::Approx(0.25));
  CHECK(protocol::sumTraffic({reply, reply}).history.at(0).rate.errors == doctest::Approx(2));
  CHECK(history.report(kTable, {}, at(30)).routes[0].rate.requests == 0);
}

TEST_CASE("ingress: a route knows since when its requests fail, and that this has ended") {
  TrafficHistory history;
  ProxyCounters counters;
  WallTime now{};
  const auto failing_after = [&](uint32_t errors) {
    counters.requests += 20;
    counters.errors += errors;
    history.record("1", {{proxyRouteKey(kTable.routes[0]), counters}}, now += Millis(10'000));
    return history.report(kTable, {}, now).routes[0].failing_for;
  };
  for (const uint32_t errors : {0U, 1U, 20U}) CHECK(failing_after(errors) == Millis(0));
  CHECK(failing_after(20) == Millis(10'000));
  CHECK_FALSE(areErrorsOver(history.report(kTable, {}, now + Millis(60'000)).routes[0]));
  CHECK(failing_after(0) == Millis(0));
  CHECK(areErrorsOver(history.report(kTable, {}, now + Millis(60'000)).routes[0]));
}

TEST_CASE("ingress: a route is busy only while every reading has answers") {
  const auto at = [](int second) { return WallTime(std::chrono::seconds(1'000 + second)); };
  TrafficHistory history;
  uint32_t answers = 0;
  const auto busy_after = [&](int second, uint32_t more) {
    answers += more;
    history.record("1", {{proxyRouteKey(kTable.routes[0]), {answers, 0, answers}}}, at(second));
    return history.report(kTable, {"web"}, at(second)).routes.at(0).busy_for;
  };
  CHECK(busy_after(0, 0) == Millis(0));
  CHECK(busy_after(5, 1) == Millis(5'000));
  CHECK(busy_after(10, 1) == Millis(10'000));
  CHECK(busy_after(15, 0) == Millis(10'000));
  CHECK(busy_after(20, 0) == Millis(0));
  CHECK(busy_after(25, 9) == Millis(5'000));
}

TEST_CASE("ingress: the answers of a server add up over its backends, also after it was deleted") {
  const WallTime now(std::chrono::hours(1));
  ServerHistory history;
  const ServerCounters first{{{"web:http/10.0.0.1:80", {10, 4}}, {"web:http:a1/10.0.0.1:80", {5}}},
                             {{"10.0.0.1:80", 3}}};
  history.record({}, first, now);
  history.record(first, {{{"web:http/10.0.0.1:80", {2, 1}}}, first.unavailable},
                 now + Millis(20'000));
  const auto servers = history.report({.service = "web", .servers = true}, now + Millis(20'000));
  REQUIRE(servers.size() == 1);
  CHECK(servers[0].total == protocol::Answers{17, 5, 3});
  CHECK(servers[0].recent == protocol::RecentAnswers{{2, 1}, {17, 5, 3}, {17, 5, 3}});
  history.renew({"10.0.0.1:80"});
  const auto renewed = history.report({.servers = true}, now + Millis(20'000));
  REQUIRE(renewed.size() == 2);
  CHECK(renewed[0].recent.empty());
  CHECK(renewed[1].recent == servers[0].recent);
  history.record({}, {}, now + std::chrono::minutes(6));
  CHECK(history.report({}, now).empty());
}

TEST_CASE("ingress: a new shim does not take a route for idle") {
  const WallTime now(std::chrono::hours(1));
  const std::string key = proxyRouteKey(kTable.routes[0]);
  TrafficHistory history;
  history.record("1", {{key, {90, 0, 90}}}, now);
  CHECK(history.report(kTable, {"web"}, now).routes.at(0).may_be_busy);
  CHECK_FALSE(history.report(kTable, {"web"}, now + Millis(8'000)).routes.at(0).may_be_busy);
  history.record("1", {{key, {92, 0, 92}}}, now + Millis(1'000));
  CHECK(history.report(kTable, {"web"}, now + Millis(1'000)).routes.at(0).busy_for >=
        Millis(15'000));
}

TEST_CASE("ingress: unhealthy endpoints are the last resort, and a missing port is a problem") {
  std::vector<Endpoint> endpoints(2);
  endpoints[0].address = endpoints[1].address = "10.0.0.1";
  endpoints[0].ports = {{"renamed", 1}};
  endpoints[1].ports = {{"http", 2}, {"admin", 3}};
  endpoints[1].state = EndpointState::kUnhealthy;
  CHECK(targetsOfRoute(kTable.routes[0], endpoints).targets == std::set<std::string>{"10.0.0.1:1"});
  endpoints[0].ports["admin"] = 4;
  const RouteTargets found = targetsOfRoute(kTable.routes[0], endpoints);
  CHECK(found.targets == std::set<std::string>{"10.0.0.1:2"});
  CHECK(found.problem.contains("has no port http"));
}

}  // namespace
}  // namespace cctl::shim::ingress_test
