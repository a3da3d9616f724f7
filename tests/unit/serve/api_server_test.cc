// The API over real HTTP on loopback, with a model that the tests write.
#include "serve/api/api_server.h"

#include <doctest/doctest.h>

#include <future>

#include "base/digest.h"
#include "http/client.h"
#include "serve/api/authenticator.h"
#include "serve/api/change_feed.h"
#include "serve/api/rate_limiter.h"
#include "serve/api/routes.h"
#include "serve/consul/consul_query.h"
#include "serve/core/expiries.h"
#include "unit/serve/fake_cluster.h"

namespace cctl::serve {
namespace {

bool becomesTrue(const std::function<bool()>& condition) {
  for (const Deadline deadline = Deadline::in(Millis(60'000)); !deadline.passed();) {
    if (condition()) return true;
    std::this_thread::sleep_for(Millis(20));
  }
  return false;
}

struct RunningApi {
  explicit RunningApi(int hosts = 3) : cluster(hosts) {
    cluster.deploy("web", 3);
    restart();
  }
  void restart() {
    api.reset();
    api = ApiServer::start(cluster, runner, {"127.0.0.1:0"}).value();
  }
  std::string addToken(const std::string& name, ops::TokenRole role,
                       const ops::TokenLimits& limits = {}) {
    std::string secret = ops::newApiTokenSecret();
    REQUIRE(ops::addApiToken(cluster.registers(), {name, role, sha256Hex(secret), {}, "", limits},
                             false));
    return secret;
  }
  http::Response sendAs(const std::string& secret, const std::string& method,
                        const std::string& path, const std::string& body = "",
                        http::Headers headers = {}) {
    if (!secret.empty()) headers.emplace_back("Authorization", "Bearer " + secret);
    return client.send({method, api->url() + path, headers, body}, Deadline::in(Millis(120'000)))
        .value();
  }
  int statusOf(const std::string& method, const std::string& path, const std::string& body = "") {
    return sendAs(operate, method, path, body).status;
  }
  Json get(const std::string& path) { return Json::parse(sendAs(read, "GET", path).body); }
  Json post(const std::string& path, const std::string& body = "") {
    return Json::parse(sendAs(operate, "POST", path, body).body);
  }

  test::FakeCluster cluster;
  test::FakeRunner runner;
  const std::string read = addToken("viewer", ops::TokenRole::kRead);
  const std::string operate = addToken("ci", ops::TokenRole::kOperate);
  http::Client client;
  std::unique_ptr<ApiServer> api;
};

TEST_CASE("the API needs TLS or a proxy on other addresses than loopback") {
  CHECK(checkApiOptions({"[::1]:0"}));
  CHECK(checkApiOptions({"localhost:8470"}));
  CHECK(checkApiOptions({"0.0.0.0:8470", "a.crt", "a.key"}));
  CHECK(checkApiOptions({"192.0.2.1:8470", "", "", true}));
  for (const char* listen : {"0.0.0.0:8470", "[::]:8470", "127.0.0.1", "127.example.com:1", ":80"})
    CHECK_MESSAGE(!checkApiOptions({listen}), listen);
  CHECK(!checkApiOptions({"127.0.0.1:0", "a.crt"}));
}

TEST_CASE_FIXTURE(RunningApi, "every route but /healthz needs a token, and changes need operate") {
  for (const Route& route : allRoutes()) {
    const std::string method(route.method);
    const std::string path(route.pattern);
    CAPTURE(path);
    const int expected = path == "/healthz" ? 200 : 401;
    CHECK(sendAs("", method, path).status == expected);
    CHECK(sendAs("wrong", method, path).status == expected);
    if (method != "GET" && path != "/api/v1/session" && path != "/healthz")
      CHECK(sendAs(read, method, path, R"({"command": "restart"})").status == 403);
  }
  CHECK(sendAs(ops::newApiTokenSecret(), "GET", "/api/v1/overview").status == 401);
  CHECK(sendAs(sha256Hex(read), "GET", "/api/v1/overview").status == 401);
  CHECK(runner.runs == 0);
}

TEST_CASE_FIXTURE(RunningApi, "the OpenAPI document has every route") {
  const Json document = get("/api/v1/openapi.json");
  std::set<std::string> documented;
  for (const auto& path : document.at("paths").items()) {
    std::string pattern = path.key();
    for (size_t at = 0; (at = pattern.find('{')) != std::string::npos;)
      pattern.replace(at, pattern.find('}') - at + 1, "*");
    for (const auto& method : path.value().items()) documented.insert(method.key() + " " + pattern);
  }
  std::set<std::string> served;
  for (const Route& route : allRoutes())
    if (!route.pattern.starts_with("/v1/"))
      served.insert(fmt::format("{} {}", http::lowerCase(route.method), route.pattern));
  CHECK(documented == served);
}

TEST_CASE_FIXTURE(RunningApi, "tokens work at once, outlast the quorum, and can be revoked") {
  const std::string fresh = addToken("fresh", ops::TokenRole::kRead);
  const auto status = [&] { return sendAs(fresh, "GET", "/api/v1/hosts").status; };
  CHECK(status() == 200);
  cluster.has_quorum = false;
  CHECK(sendAs(ops::newApiTokenSecret(), "GET", "/api/v1/hosts").status == 401);
  REQUIRE(becomesTrue([&] { return cluster.failed_reads > 0; }));
  CHECK(status() == 200);
  restart();
  CHECK(status() == 503);
  cluster.has_quorum = true;
  CHECK(becomesTrue([&] { return status() == 200; }));
  REQUIRE(ops::revokeApiToken(cluster.registers(), "fresh", false));
  CHECK(becomesTrue([&] { return status() == 401; }));
}

TEST_CASE_FIXTURE(RunningApi, "a request waits for what a starting master has not loaded yet") {
  cluster.has_quorum = false;
  cluster.model().updateMaster([](MasterView& master) { master.loaded = false; });
  restart();
  CHECK(get("/healthz").at("loaded") == false);
  auto status = std::async(std::launch::async,
                           [&] { return statusOf("GET", "/api/v1/services/web/settings"); });
  CHECK(status.wait_for(Millis(300)) == std::future_status::timeout);
  cluster.has_quorum = true;
  cluster.model().updateMaster([](MasterView& master) { master.loaded = true; });
  CHECK(status.wait_for(Millis(300)) == std::future_status::timeout);
  cluster.model().setManifest(ServiceName("web"), std::make_shared<const Manifest>());
  CHECK(status.get() == 200);
}

TEST_CASE_FIXTURE(RunningApi, "a service's last backup is the oldest among its instances") {
  const auto listed = [&] {
    return Json(get("/api/v1/services").at("services").at(0).at("backup"));
  };
  protocol::BackupStatus backup;
  const auto report = [&](const char* host) {
    cluster.model().updateHost(HostName(host),
                               [&](HostView& view) { view.instances.at(0).backup = backup; });
  };
  CHECK(listed().is_null());
  const WallTime older = SystemClock().wall();
  backup.last.emplace().at = older;
  report("host1");
  backup.last.emplace().at = older + Millis(5'000);
  backup.failure = "the repository is full";
  report("host2");
  CHECK(listed().at("at") == formatTime(older));
  CHECK(listed().at("failed") == true);
  backup.last.reset();
  report("host3");
  CHECK(listed().at("at").is_null());
}

TEST_CASE("a login code works once, and its session expires") {
  test::MemoryRegisters registers;
  ManualClock clock;
  Authenticator authenticator(registers, clock);
  const std::string code = authenticator.newLoginCode();
  CHECK(!authenticator.find(code));
  const std::string session = authenticator.logIn(code).value();
  CHECK(!authenticator.logIn(code));
  CHECK(authenticator.find(session).value().role == ops::TokenRole::kOperate);
  clock.advance(Authenticator::kSessionLifetime);
  CHECK(!authenticator.find(session));
}

TEST_CASE("the rate limit is per client, and refills") {
  RateLimiter limiter(10, 2);
  ManualClock clock;
  CHECK(limiter.allows("a", clock.steady()));
  CHECK(limiter.allows("a", clock.steady()));
  CHECK(!limiter.allows("a", clock.steady()));
  CHECK(limiter.allows("b", clock.steady()));
  clock.advance(Millis(100));
  CHECK(limiter.allows("a", clock.steady()));
  CHECK(!limiter.allows("a", clock.steady()));
}

TEST_CASE_FIXTURE(RunningApi, "bad requests start no command") {
  const std::string web = "/api/v1/services/web";
  for (const char* body :
       {"[]", "{", R"({"dryrun": true})", R"({"dry_run": "yes"})", R"({"dry_run": null})",
        R"({"index": -1})", R"({"host": "--without-quorum"})", R"({"host": ""})",
        R"({"version": "1"})", R"({"lock_wait": "5"})"})
    CHECK_MESSAGE(statusOf("POST", web + "/restart", body) == 400, body);
  CHECK(statusOf("POST", web + "/deploy") == 400);
  CHECK(statusOf("POST", web + "/deploy?version=--force") == 400);
  CHECK(statusOf("POST", web + "/deploy?version=1", R"({"version": "2"})") == 400);
  CHECK(statusOf("POST", web + "/exec") == 404);
  CHECK(statusOf("POST", "/api/v1/services/--help/restart") == 404);
  CHECK(statusOf("POST", "/api/v1/hosts/all/drain") == 404);
  CHECK(statusOf("GET", web + "/restart") == 405);
  for (const char* query :
       {"limit=0", "limit=x", "offset=-1", "index=0", "condition=fine", "colour=red"})
    CHECK_MESSAGE(statusOf("GET", std::string("/api/v1/instances?") + query) == 400, query);
  CHECK(statusOf("GET", "/api/v1/logs?service=web&since=--follow") == 400);
  for (const http::Headers& headers :
       {http::Headers{{"Origin", "http://other.invalid"}}, http::Headers{{"Origin", "null"}},
        http::Headers{{"Sec-Fetch-Site", "same-site"}}})
    CHECK(sendAs(operate, "POST", web + "/restart", "", headers).status == 403);
  CHECK(runner.runs == 0);
  CHECK(sendAs(operate, "POST", web + "/restart", "", {{"Origin", api->url()}}).status == 202);
}

TEST_CASE_FIXTURE(RunningApi, "an exception ends its operation, and not the master") {
  runner.throws = true;
  const Json failed = post("/api/v1/services/web/restart?wait=1m");
  CHECK(failed.at("state") == "failed");
  CHECK(failed.at("error").get<std::string>().contains("a defect"));
  runner.throws = false;
  CHECK(post("/api/v1/services/web/restart?wait=1m").at("state") == "succeeded");
}

TEST_CASE_FIXTURE(RunningApi, "an idempotency key starts one operation") {
  const std::string path = "/api/v1/services/web/deploy?wait=1m&idempotency_key=k";
  const Json first = post(path, R"({"version": "2.0.0", "no_rollback": true, "force": false})");
  CHECK(first.at("command") == "clusterctl deploy web 2.0.0 --no-rollback");
  CHECK(first.at("state") == "succeeded");
  CHECK(first.at("result").at("token") == "ci");
  CHECK(post(path + "&version=2.0.0&no_rollback").at("id") == first.at("id"));
  CHECK(statusOf("POST", path + "&version=3.0.0") == 409);
  CHECK(runner.runs == 1);
}

TEST_CASE_FIXTURE(RunningApi,
                  "operations outlive their request, are limited, and can be interrupted") {
  const std::string id = post("/api/v1/services/web/stop").at("id");
  for (size_t i = 1; i < Operations::kMostRunning; ++i)
    CHECK(statusOf("POST", "/api/v1/services/web/stop") == 202);
  CHECK(statusOf("POST", "/api/v1/services/web/stop") == 429);
  CHECK(get("/api/v1/operations/" + id).at("state") == "running");
  const Json ended = post("/api/v1/operations/" + id + "/cancel?wait=1m");
  CHECK(ended.at("exit") == 130);
  CHECK(ended.at("progress").at(0).at("text") == "working");
}

// The token may deploy web, and the application shop. web-admin and shop-db are other services.
struct ApiWithDeployToken : RunningApi {
  ApiWithDeployToken() {
    Inventory inventory = *cluster.model().inventory();
    for (const char* name : {"web", "web-admin", "shop-front", "shop-db"})
      inventory.services[ServiceName(name)].service = ServiceName(name);
    inventory.applications[ServiceName("shop")].processes = {ServiceName("shop-front")};
    cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
    cluster.deploy("web-admin", 1);
  }
  int commandStatus(const std::string& secret, const std::string& command,
                    const std::vector<std::string>& operands,
                    const std::vector<std::string>& options = {}) {
    return sendAs(secret, "POST", "/api/v1/commands",
                  dumpJson({{"command", command}, {"operands", operands}, {"options", options}}))
        .status;
  }
  // The route's request about a service, which is named in every place where a route can take it.
  http::Response askAbout(const Route& route, const std::string& service) {
    std::string path(route.pattern);
    std::string first = service;
    if (path.starts_with("/api/v1/operations/"))
      first = post("/api/v1/services/" + service + "/restart?wait=1m").at("id");
    for (const std::string& segment : {first, std::string("restart")})
      if (const size_t at = path.find('*'); at != std::string::npos) path.replace(at, 1, segment);
    if (route.parameters.starts_with("service")) path += "?service=" + service;
    const Json command = {{"command", "status"}, {"operands", {service}}};
    return sendAs(deploy, std::string(route.method), path,
                  path == "/api/v1/commands" ? dumpJson(command) : "");
  }

  const std::string deploy =
      addToken("narrow", ops::TokenRole::kDeploy, {.services = {"web", "shop"}});
};

TEST_CASE_FIXTURE(ApiWithDeployToken,
                  "no route shows or changes another service for a deploy token") {
  const std::set<std::string_view> about_no_service = {"/healthz", "/api/v1/openapi.json",
                                                       "/api/v1/executable", "/api/v1/session"};
  std::vector<std::string_view> allowed;
  for (const Route& route : allRoutes()) {
    if (about_no_service.contains(route.pattern)) continue;
    const std::string path(route.pattern);
    CAPTURE(path);
    CHECK(askAbout(route, "web-admin").status == 403);
    if (route.method == "GET" && !path.contains('*')) {
      CHECK(sendAs(deploy, "GET", path).status == 403);
      CHECK(sendAs(deploy, "GET", path + "?host=host1").status == 403);
      CHECK(sendAs(deploy, "GET", path + "?service=web&service=web-admin").status / 100 == 4);
    }
    const http::Response own = askAbout(route, "web");
    CHECK(!own.body.contains("web-admin"));
    if (own.status != 403)
      allowed.push_back(route.pattern.substr(std::string_view("/api/v1/").size()));
  }
  CHECK(
      fmt::format("{}", fmt::join(allowed, " ")) ==
      "instances services/* services/*/settings endpoints status history events logs crashes usage "
      "usage/latest traffic links services/*/releases services/*/* operations operations/* "
      "operations/*/cancel commands services/*/releases/*");
  CHECK(sendAs(deploy, "POST", "/api/v1/services/web/migrate?index=0").status == 403);
}

TEST_CASE_FIXTURE(ApiWithDeployToken,
                  "a deploy token covers declared processes, and must cover every target") {
  CHECK(commandStatus(deploy, "restart", {"shop-db"}) == 403);
  CHECK(commandStatus(deploy, "restart", {"web", "web-admin/0"}) == 403);
  CHECK(commandStatus(deploy, "restart", {}, {"--host=host1"}) == 403);
  CHECK(commandStatus(deploy, "logs", {}, {"--host=host1"}) == 403);
  CHECK(runner.runs == 0);
  CHECK(commandStatus(deploy, "restart", {"web/0", "shop", "shop-front/1"}) == 202);
}

TEST_CASE_FIXTURE(ApiWithDeployToken,
                  "a remote command cannot name the master's files or programs") {
  for (const char* command : {"exec", "play", "serve", "token", "release", ""})
    CHECK_MESSAGE(commandStatus(operate, command, {"web"}) == 400, command);
  CHECK(commandStatus(operate, "run", {"web"}) == 403);  // Only a team's token may.
  for (const char* option : {"--from=build", "--evidence=out", "--inventory=other", "-i", "--diff",
                             "--force=1", "--", "", "exec"})
    CHECK_MESSAGE(commandStatus(operate, "deploy", {"web", "1"}, {option}) == 400, option);
  CHECK(commandStatus(operate, "deploy", {"web", "--from=build"}) == 400);
  CHECK(commandStatus(operate, "deploy", {"web", "1", "exec"}) == 400);
  CHECK(commandStatus(operate, "status", {"web", "exec"}) == 400);
  CHECK(commandStatus(operate, "logs", {"web"}, {"--grep"}) == 400);
  CHECK(commandStatus(operate, "logs", {"web"}, {"--grep="}) == 400);
  for (const char* body :
       {"", "[]", R"({"command": 1})", R"({"command": "restart", "dryrun": true})"})
    CHECK_MESSAGE(statusOf("POST", "/api/v1/commands", body) == 400, body);
  CHECK(statusOf("PUT", "/api/v1/services/web/releases/1") == 403);
  CHECK(runner.runs == 0);
}

TEST_CASE("a token with limits is not where 0.2.0 reads, and expires") {
  test::MemoryRegisters registers;
  ManualClock clock;
  const std::string secret = ops::newApiTokenSecret();
  const ops::ApiToken brief{"brief", ops::TokenRole::kOperate,      sha256Hex(secret), {},
                            "",      {clock.wall() + Millis(1'000)}};
  REQUIRE(ops::addApiToken(registers, brief, false));
  REQUIRE(ops::addApiToken(
      registers, {"ci", ops::TokenRole::kDeploy, "a", {}, "", {.services = {"web"}}}, false));
  CHECK(!ops::addApiToken(registers, {"ci", ops::TokenRole::kRead, "b", {}, ""}, false));
  CHECK(registers.read("tokens").value().value.isNull());
  Authenticator authenticator(registers, clock);
  CHECK(becomesTrue([&] { return authenticator.find(secret).has_value(); }));
  CHECK(
      becomesTrue([&] { return ops::readApiTokens(registers).value()[0].last_used.has_value(); }));
  clock.advance(Millis(1'000));
  CHECK(!authenticator.find(secret));
  CHECK(ops::revokeApiToken(registers, "ci", false));
  CHECK(ops::readApiTokens(registers).value().size() == 1);
}

TEST_CASE("tokens: the expiry of one is a problem only while it is in use") {
  using std::chrono::days;
  const WallTime created(days(1'000));
  ops::ApiToken token{"ci", ops::TokenRole::kRead, "a", created, "", {created + days(365)}};
  const auto problems_on = [&](int day) {
    return expiryProblems(expiriesOfTokens({token}), created + days(day));
  };
  CHECK(problems_on(360).empty());
  token.last_used = created + days(320);
  CHECK(problems_on(330).empty());
  CHECK_FALSE(problems_on(340).at(0).critical);
  CHECK(problems_on(360).empty());
  token.last_used = created + days(364);
  CHECK_FALSE(isUseWorthRecording(token, created + days(364) + std::chrono::hours(1)));
  CHECK_FALSE(problems_on(366).at(0).critical);
  CHECK(isUseWorthRecording(token, created + days(365)));
  token.last_used = created + days(365);
  CHECK(problems_on(366).at(0).critical);
}

TEST_CASE_FIXTURE(RunningApi,
                  "a command starts once on two masters, and either interrupts it and answers") {
  const std::string body =
      R"({"command": "rollback", "operands": ["web"], "idempotency_key": "k"})";
  const std::string id = post("/api/v1/commands", body).at("id");
  const auto first = std::move(api);
  restart();
  CHECK(post("/api/v1/commands", body).at("id") == id);
  CHECK(statusOf("POST", "/api/v1/commands", R"({"command": "restart", "idempotency_key": "k"})") ==
        409);
  const Json ended = post("/api/v1/operations/" + id + "/cancel?wait=1m");
  CHECK(ended.at("exit") == 130);
  CHECK(ended.at("progress").size() == 1);
  CHECK(get("/api/v1/operations/" + id + "?after=1").at("progress").empty());
  CHECK(post("/api/v1/commands", body).at("state") == "failed");
  CHECK(runner.runs == 1);
}

TEST_CASE_FIXTURE(RunningApi, "the operation of a silent master has an unknown outcome") {
  const WallTime long_ago = SystemClock().wall() - 2 * OperationRecord::kLostAfter;
  REQUIRE(writeOperationRecord(cluster.registers(), {"lost", "other", {"web"}, long_ago}));
  CHECK(get("/api/v1/operations/lost").at("code") == "unknown-outcome");
}

TEST_CASE("the records of operations are bounded in number and size") {
  test::MemoryRegisters registers;
  for (int i = 0; i < 300; ++i)
    REQUIRE(
        writeOperationRecord(registers, {std::to_string(i), "m", {}, WallTime(Millis(i)), true}));
  CHECK(!readOperationRecord(registers, "0"));
  CHECK(readOperationRecord(registers, "290"));
  const std::string large(40'000, 'x');
  const Json kept =
      Json::parse(shortenedOperation({{"progress", {large, "last"}}, {"output", "done"}}).text);
  CHECK(kept == Json{{"progress", {"last"}}, {"output", "done"}});
  CHECK(shortenedOperation({{"progress", Json::array()}, {"output", large}, {"error", large}})
            .text.size() < 3'000);
}

TEST_CASE("lists are filtered and paged on the server") {
  RunningApi large(200);
  for (int i = 0; i < 10; ++i) large.cluster.deploy(fmt::format("svc{}", i), 200);
  large.cluster.setState("svc7", 150, protocol::InstanceState::kFailed);

  const Json overview = large.get("/api/v1/overview");
  CHECK(overview.at("instances").at("total") == 2'003);
  CHECK(overview.at("problem_count") == 1);
  const Json services = large.get("/api/v1/services?limit=1&cells=2");
  CHECK(services.at("total") == 11);
  REQUIRE(services.at("services").size() == 1);
  CHECK(services.at("services").at(0).at("service") == "svc7");
  CHECK(services.at("services").at(0).at("cells").at(1).at("index") == 150);
  const Json instances = large.get("/api/v1/instances?q=SVC3/19&offset=9");
  CHECK(instances.at("total") == 11);
  CHECK(instances.at("instances").at(1).at("instance") == "svc3/199");
  CHECK(large.get("/api/v1/instances?condition=failed").at("total") == 1);
  CHECK(large.get("/api/v1/hosts?offset=9&limit=1").at("hosts").at(0).at("host") == "host10");
}

TEST_CASE_FIXTURE(RunningApi, "a crash is a past problem only after the instance recovers") {
  cluster.setState("web", 0, protocol::InstanceState::kBackoff);
  cluster.model().addEvent({0, {}, "crash", "host1", "web", 0, "exit status 3", 7});
  CHECK(get("/api/v1/overview").at("past_problems").empty());
  cluster.setState("web", 0, protocol::InstanceState::kReady);
  const Json overview = get("/api/v1/overview");
  CHECK(overview.at("problems").empty());
  CHECK(overview.at("past_problems").at(0).at("text") == "exit status 3");
}

TEST_CASE("the feed names changes, ignores samples, and resumes only where nothing was lost") {
  test::FakeCluster cluster(2);
  cluster.deploy("web", 2);
  cluster.deploy("db", 2);
  ChangeFeed feed(cluster.model());
  uint64_t position = feed.end();
  const std::string id = feed.idOf(position);
  cluster.model().updateHost(HostName("host1"), [](HostView& host) { host.figures.cpu = 1; });
  CHECK(feed.readAfter(position).value().empty());

  const auto woken = feed.next();
  cluster.setState("web", 1, protocol::InstanceState::kBackoff);
  CHECK(woken->cancelled());
  CHECK(feed.readAfter(position).value() ==
        serverSentEvent("change", R"({"hosts":["host2"],"master":false,"services":["web"]})",
                        feed.idOf(1)));
  CHECK(feed.positionOf(id).value() == 0);
  CHECK(!feed.positionOf(feed.idOf(2)));
  CHECK(!ChangeFeed(cluster.model()).positionOf(id));

  feed.publish("large", std::string(ChangeFeed::kBytesKept, 'x'));
  CHECK(!feed.positionOf(id));
  CHECK(feed.positionOf(feed.idOf(1)));
}

TEST_CASE_FIXTURE(RunningApi, "a Consul query blocks until its own answer changes") {
  const std::string path = "/v1/health/service/web?passing=1&stale";
  const auto query = [&](const std::string& more) {
    const http::Response response = sendAs("", "GET", path + more, "", {{"X-Consul-Token", read}});
    return std::pair(std::stoull(http::findHeader(response.headers, "x-consul-index").value()),
                     Json::parse(response.body));
  };
  const auto first = query("");
  CHECK(first.second.size() == 3);
  CHECK(first.second.at(0).at("Service").at("Port") == 21000);
  CHECK(query(fmt::format("&index={}&wait=30ms", first.first)) == first);

  auto blocked =
      std::async(std::launch::async, query, fmt::format("&index={}&wait=1m", first.first));
  cluster.deploy("db", 1);
  cluster.changeService("web", [](ServiceView& view) {
    view.endpoints.endpoints[0].state = EndpointState::kDraining;
  });
  const auto second = blocked.get();
  CHECK(second.first > first.first);
  CHECK(second.second.size() == 2);
  CHECK(get("/v1/health/state/critical").size() == 1);
  CHECK(get("/v1/catalog/service/web?node-meta=rack:even").at(0).at("Node") == "host2");
  CHECK(get("/v1/catalog/service/web?tag=a&tag=b").empty());

  restart();
  CHECK(query("").first > second.first);
  cluster.model().updateMaster([](MasterView& master) { master.loaded = false; });
  CHECK(statusOf("GET", "/v1/catalog/services") == 503);
}

TEST_CASE_FIXTURE(RunningApi, "without a quorum, Consul's API answers only stale reads") {
  const auto ask = [&](const std::string& query) {
    return sendAs(read, "GET", "/v1/health/service/web" + query);
  };
  const auto header = [&](const std::string& name) {
    return http::findHeader(ask("?stale").headers, name).value();
  };
  auto blocked = std::async(std::launch::async, ask, "?index=" + header("x-consul-index"));
  cluster.model().updateMaster(
      [](MasterView& master) { master.leader = "old", master.has_quorum = false; });
  CHECK(blocked.get().status == 500);
  CHECK(ask("?consistent").status == 500);
  CHECK(ask("?consistent&stale").status == 400);
  CHECK(Json::parse(ask("?max_stale=1h").body).size() == 3);
  CHECK(header("x-consul-knownleader") == "false");
  CHECK(becomesTrue([&] { return std::stoi(header("x-consul-lastcontact")) > 1; }));
  CHECK(ask("?max_stale=1ms&stale").status == 500);
  CHECK(get("/v1/status/leader") == "");
  cluster.model().updateMaster([](MasterView& master) { master.has_quorum = true; });
  CHECK(ask("?consistent").status == 200);
  CHECK(header("x-consul-knownleader") + header("x-consul-lastcontact") == "true0");
}

TEST_CASE_FIXTURE(RunningApi, "Consul's API ignores case, and only it takes a token in the query") {
  auto inventory = std::make_shared<Inventory>(*cluster.model().inventory());
  inventory->services[ServiceName("web")].tags = {"Public"};
  cluster.model().setInventory(inventory);
  CHECK(get("/v1/health/service/WEB?tag=pUBLIC").size() == 3);
  CHECK(sendAs("wrong", "GET", "/v1/catalog/nodes?token=" + read).status == 200);
  CHECK(sendAs("", "GET", "/api/v1/hosts?token=" + read).status == 401);
  for (const char* path : {"/v1/none?token=", "/v1/catalog/nodes?wait=x&token=", "/v1//?token="})
    CHECK(!sendAs("", "GET", path + read).body.contains(read));
}

TEST_CASE("Consul's wait is a Go duration") {
  const auto wait = [](const std::string& text) {
    return parseConsulQuery("/?wait=" + text)
        .transform([](const auto& query) { return query.wait.count(); })
        .value_or(-1);
  };
  CHECK(wait("1m30s") == 90'000);
  CHECK(wait("1.5s") == 1'500);
  CHECK(wait(".5s2000%C2%B5s") == 502);
  CHECK(wait("1ns") == 1);
  CHECK(wait("2h") == 600'000);
  for (const char* unset : {"", "0", "-1s"}) CHECK(wait(unset) == 300'000);
  for (const char* bad : {"5", "s", "1.2.3s", "1m-1s", "1e3s", "9999999999h"})
    CHECK(wait(bad) == -1);
}

TEST_CASE_FIXTURE(RunningApi, "reads from memory do not use up a token's rate") {
  REQUIRE(statusOf("GET", "/api/v1/session") == 200);
  int refused = 0;
  for (int i = 0; i < 1'500; ++i) refused += statusOf("GET", "/v1/status/leader") != 200 ? 1 : 0;
  CHECK(refused == 0);
}

}  // namespace
}  // namespace cctl::serve
