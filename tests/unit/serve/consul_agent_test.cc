// The agent for Consul's clients, on a host whose shim is away.
#include <doctest/doctest.h>

#include <deque>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/temp_dir.h"
#include "model/core/host_paths.h"
#include "model/parse/load.h"
#include "serve/consul/agent.h"

namespace cctl::serve::consul_agent_test {
namespace {

ConsulAgentConfig sampleConfig() {
  return {.cluster = "demo",
          .names = {{"geo-admin", {ServiceName("geo"), "admin"}}},
          .tags = {{"geo", {"blue"}}},
          .labels = {{"host1", {{"rack", "a"}}}},
          .link_names = {"registry"}};
}

struct AgentFixture {
  AgentFixture() {
    Endpoint ready{{ServiceName("geo"), 0},
                   HostName("host1"),
                   "192.0.2.1",
                   {{"main", 80}, {"admin", 81}},
                   Version("1")};
    Endpoint draining = ready;
    draining.instance.index = 1;
    draining.state = EndpointState::kDraining;
    Endpoint portless = ready;
    portless.instance.service = ServiceName("worker");
    portless.ports.clear();
    Endpoint member = ready;
    member.instance.service = ServiceName("db");
    member.primary_probe = "main:/primary";
    member.state = EndpointState::kUnhealthy;
    const Json services{{"db", toJson(ServiceEndpoints{1, {member}})},
                        {"geo", toJson(ServiceEndpoints{1, {ready, draining}})},
                        {"worker", toJson(ServiceEndpoints{1, {portless}})}};
    REQUIRE(makeDirs(paths::registryDir(root.path())));
    REQUIRE(replaceFile(paths::registryFile(root.path()), dumpJson({{"services", services}})));
  }

  http::Response call(const std::string& method, const std::string& path,
                      const std::string& body = "", const std::string& host = "[::1]:8500") {
    return agent.answer({method, "/v1/" + path, {{"host", host}}, body}, gone);
  }
  Json get(const std::string& path) { return Json::parse(call("GET", path).body); }

  TempDir root = TempDir::create("consul-test").value();
  CancelToken gone;
  LocalNaming naming{root.path()};
  std::vector<std::string> logged;
  ConsulAgent agent{"host1", sampleConfig(), naming,
                    [this](const std::string& line) { logged.push_back(line); }};
};

TEST_CASE_FIXTURE(AgentFixture, "consul agent: it lists what is usable, also without its shim") {
  const Json found = get("health/service/GEO?dc=dc1&tag=Blue&node-meta=rack:a");
  REQUIRE(found.size() == 1);
  CHECK(found[0]["Service"]["Port"] == 80);
  CHECK(get("catalog/service/geo-admin")[0]["ServicePort"] == 81);
  CHECK(call("GET", "health/service/db").status == 500);  // only the shim knows the primary
  CHECK(get("health/checks/geo").size() == 1);
  CHECK(get("health/service/No_Such_Name").empty());
  CHECK(get("catalog/services") == Json::parse(R"({"geo": ["blue"], "geo-admin": []})"));
}

TEST_CASE_FIXTURE(AgentFixture, "consul agent: keys are absent, and writes are refused") {
  for (const char* path : {"kv/config/application/?recurse", "kv/a%2Fb?index=1&wait=1ms"}) {
    const http::Response response = call("GET", path);
    CHECK(response.status == 404);
    CHECK(response.body.empty());
    CHECK(http::findHeader(response.headers, "X-Consul-Index") == "1");
  }
  CHECK(call("PUT", "kv/a", "b").status == 500);
  CHECK(call("PUT", "kv/a", "b").status == 500);
  CHECK(logged.size() == 1);
  CHECK(call("PUT", "session/create").status == 500);
  CHECK(call("GET", "health/service/geo?dc=other").status == 500);
  CHECK(call("GET", "health/service/geo?wait=soon").status == 400);
  CHECK(call("GET", "status/leader", "", "registry:8500").status == 200);
  CHECK(call("GET", "status/leader", "", "127.example.com").status == 403);
}

TEST_CASE_FIXTURE(AgentFixture, "consul agent: it remembers registrations that it cannot check") {
  CHECK(call("PUT", "agent/service/register", R"({"Id":"a/1","NAME":"geo","Tags":null})").status ==
        200);
  CHECK(get("agent/services")["a/1"]["Service"] == "geo");
  CHECK(call("PUT", "agent/service/deregister/a%2F1").status == 200);
  CHECK(get("agent/services").empty());
  for (const char* body : {"", "[]", "{}", R"({"Name":1})", R"({"Name":"geo","Port":70000})"})
    CHECK(call("PUT", "agent/service/register", body).status == 500);
}

TEST_CASE("consul agent: a registration must match an instance of the host") {
  const std::vector<LocalInstance> here{{{{"main", 80}, {"admin", 81}}, {{"main", 8080}}}};
  const auto remarks = [&](const Registration& one) {
    return fmt::format("{}", fmt::join(checkRegistration(one, sampleConfig(), here).value(), "\n"));
  };
  CHECK(remarks({.name = "geo", .port = 8080, .tags = {"blue"}}).empty());
  CHECK(remarks({.name = "geo-admin", .port = 81}).empty());
  CHECK(remarks({.name = "geo", .port = 81}).contains("geo:admin"));
  CHECK(remarks({.name = "geo", .tags = {"red"}}).contains("red"));
  CHECK_FALSE(checkRegistration({.name = "geo", .port = 82}, sampleConfig(), here));
  CHECK_FALSE(checkRegistration({.name = "geo"}, sampleConfig(), {}));
}

TEST_CASE("consul agent: a flood of blocking queries displaces only its own") {
  WaitingRoom room(4);
  const WaitingRoom::Seat other(room, "geo");
  std::deque<WaitingRoom::Seat> flood;
  for (int i = 0; i < 20; ++i) flood.emplace_back(room, "flooded");
  CHECK_FALSE(other.released().cancelled());
  CHECK(std::ranges::count_if(flood, [](auto& one) { return !one.released().cancelled(); }) == 3);
  room.close();
  CHECK(other.released().cancelled());
  CHECK(WaitingRoom::Seat(room, "late").released().cancelled());
}

LoadedInventory loadWithAgent(const std::string& consul, const std::string& keys) {
  return loadInventory(
      MemoryFiles({{"inv/cluster.yaml", "cluster: demo\nhosts: {a: {}, b: {}}\nconsul: " + consul},
                   {"inv/services/app.yaml", "service: app\nrun: [bin/x]\nuser: auto\n" + keys}}),
      "inv");
}

TEST_CASE("consul agent: its clients drain for longer than their peers' caches last") {
  const auto least = [](const std::string& keys) {
    const LoadedInventory loaded =
        loadWithAgent("{hosts: all}", "depends_on: [clusterctl-consul]\n" + keys);
    return loaded.inventory.value_or(Inventory()).services.at(ServiceName("app")).upgrade.min_drain;
  };
  CHECK(least("place: {hosts: [a, b]}\nports: {main: 80}") == Millis(40'000));
  CHECK(least("place: {hosts: [a]}\nports: {main: auto}") == Millis(40'000));
  CHECK(least("place: {hosts: [a]}\nports: {main: 80}") == Millis(0));
  CHECK(least("place: {hosts: [a]}\nports: {main: auto}\nupgrade: {min_drain: 1s}") ==
        Millis(1'000));
}

TEST_CASE("consul agent: wrong settings are reported") {
  const std::string app = "place: {hosts: [a]}\nports: {main: auto}";
  for (const char* consul : {"{}", "{hosts: c}", "{hosts: a, names: {x: 'app:'}}",
                             "{hosts: a, names: {x: app, X: app}}", "{hosts: a, names: [x]}"})
    CHECK_FALSE(loadWithAgent(consul, app).ok());
  CHECK(loadWithAgent("{hosts: a, names: {x: 'app:main'}}", app).warnings.empty());
  CHECK(loadWithAgent("{hosts: a, names: {x: ap, y: 'app:other'}}", app).warnings.size() == 2);
  CHECK(loadWithAgent("{hosts: b}", app + "\ndepends_on: [clusterctl-consul]").warnings.size() ==
        1);
}

}  // namespace
}  // namespace cctl::serve::consul_agent_test
