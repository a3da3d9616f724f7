// Jobs whose token has `--settings`.
#include "ops/checkout/job_settings.h"

#include <doctest/doctest.h>

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/json.h"
#include "ops/masters/bundle.h"
#include "ops/state/api_tokens.h"
#include "sim/ops/installed_masters.h"
#include "sim/ops/scenarios.h"
#include "unit/ops/memory_registers.h"

namespace cctl::opsim {
namespace {

constexpr char kJobsManifest[] = "services/web.yaml";
constexpr char kJobsToken[] = "TOKEN: \"{{secret.token}}\", ";

// `world` has the operator's checkout, and `repository` the next job's.
struct JobTeam {
  explicit JobTeam(bool has_installed_masters = true) {
    ::setenv("JOBS_SECRET", "first-token", 1);
    world.putFile("templates/app", "old\n");
    const std::string config = "config: [{template: app, path: app.conf}]\n";
    world.putService("web", "{group: all, count: 2}",
                     config + "env: {" + kJobsToken + "DB: \"{{vars.db.name}}\", MODE: old}\n");
    world.putService("api", "{group: all, count: 1}", config);
    for (const char* service : {"web", "api"}) mustRun(world, deploy(service, "1"));
    if (has_installed_masters) installBundle(world);
    repository = world;
  }

  std::shared_ptr<const Inventory> mastersCopy() {
    const JsonText record = world.read("masters").value;
    if (record.isNull()) return world.inventory();
    const std::string digest = Json::parse(record.text).at("bundle");
    return std::make_shared<const Inventory>(
        ops::inventoryOfBundle(world.host(1).secrets.at({"clusterctl-master", digest}).values)
            .value());
  }

  Outcome inMaster(Command command, RunOptions options = {}) {
    options.inventory = mastersCopy();
    command.run = [as_person = command.run](ops::Operation& operation) {
      operation.secrets.runs_sources = false;
      operation.identity.login = "token:ci";
      return as_person(operation);
    };
    return run(world, command, options);
  }

  Outcome job(const std::string& version, const RunOptions& options = {}) {
    return inMaster(deploy("web", version,
                           [&](ops::DeployRequest& request) {
                             addJobSettings(*repository.inventory(), request);
                           }),
                    options);
  }

  void pass(const std::string& version) {
    const Outcome outcome = job(version);
    INFO(outcome.text());
    REQUIRE(outcome.done());
    CHECK_FALSE(outcome.warned("masters keep"));
  }

  void refuse(const std::string& key) {
    const Outcome outcome = job("9");
    INFO(outcome.text());
    REQUIRE(outcome.error);
    CHECK(outcome.error->code == Code::kStalePlan);
    CHECK(outcome.error->message.contains("`" + key + "`"));
    CHECK(outcome.error->message.contains("'clusterctl deploy web 9' over SSH"));
    CHECK(outcome.writes == 0);
  }

  std::string running(const char* variable = "MODE") const {
    const auto& spec = *world.answering(world.endpoints("web").front())->spec;
    return spec.version + " " + (spec.env.contains(variable) ? spec.env.at(variable) : "none");
  }

  World world{3,
              "secrets: {token: {env: JOBS_SECRET}, other: {env: JOBS_SECRET}}\n"
              "vars: {db: {name: shop, password: hunter22}, color: red}\n"};
  World repository = world;
};

TEST_CASE("job settings: the commit says what runs, and nobody else undoes it in passing") {
  for (const bool is_installed : {true, false}) {
    JobTeam team(is_installed);
    team.repository.editFile(kJobsManifest, "MODE: old", "MODE: new");
    team.pass("2");
    CHECK(team.running() == "2 new");
    mustRun(team.world, rollback("web"));
    CHECK(team.running() == "1 old");
    team.pass("3");
    CHECK(team.running() == "3 new");
    CHECK(run(team.world, deploy("web", "4")).error.value().message.contains("by token:ci@"));
    REQUIRE(team.inMaster(deploy("web", "4")).done());
    CHECK(team.running() == "4 new");
    team.repository = team.world;
    team.pass("5");
    CHECK(team.running() == "5 old");
    mustRun(team.world, deploy("web", "6"));
  }
}

TEST_CASE("job settings: apply takes a new edit, but not the settings of another commit") {
  JobTeam team;
  team.repository.editFile(kJobsManifest, "MODE: old", "MODE: new");
  const RunOptions pulled{.inventory = team.repository.inventory()};
  team.pass("2");
  ::setenv("JOBS_SECRET", "second-token", 1);
  CHECK(run(team.world, apply()).error.value().code == Code::kStalePlan);
  CHECK(run(team.world, apply(), pulled).done());
  CHECK(team.running("TOKEN") == "2 second-token");
  mustRun(team.world, rollback("web", "1"));
  CHECK(run(team.world, apply(), pulled).error.value().code == Code::kStalePlan);
  CHECK(team.running() == "1 old");
  team.world.editFile(kJobsManifest, "MODE: old", "MODE: old, PAUSED: yes");
  mustRun(team.world, apply());
  CHECK(team.job("3").warned("env.PAUSED"));
}

TEST_CASE("job settings: a failed rollout leaves the masters' copy") {
  JobTeam team;
  const std::string before = team.mastersCopy()->bundle;
  team.repository.editFile(kJobsManifest, "MODE: old", "MODE: new");
  CHECK(team.job("2-crash").verdict == Verdict::kRolledBack);
  CHECK(team.running() == "1 old");
  CHECK(team.mastersCopy()->bundle == before);
}

TEST_CASE("job settings: those of a failed job never reach the old code") {
  const auto refuses = [](JobTeam& team, const std::string& name) {
    const Outcome outcome = run(team.world, apply(), {.inventory = team.repository.inventory()});
    INFO(outcome.text());
    REQUIRE(outcome.error);
    CHECK(outcome.error->code == Code::kStalePlan);
    CHECK(outcome.error->message.contains("the edits of " + name + " belong"));
    CHECK(team.running() == "1 old");
  };
  for (const bool is_installed : {true, false}) {
    JobTeam team(is_installed);
    team.repository.editFile(kJobsManifest, "MODE: old", "MODE: new");
    REQUIRE(team.job("2-crash").verdict == Verdict::kRolledBack);
    ::setenv("JOBS_SECRET", "second-token", 1);
    refuses(team, "env.MODE");
    mustRun(team.world, apply());  // from the running commit
    CHECK(team.running("TOKEN") == "1 second-token");
    team.repository.editFile(kJobsManifest, "MODE: new", "MODE: new, PAUSED: yes");
    refuses(team, "env.MODE");
    team.repository = team.world;
    team.repository.putFile("templates/app", "new\n");
    REQUIRE(team.job("3-crash").verdict == Verdict::kRolledBack);
    refuses(team, "template app");
    team.world.editFile(kJobsManifest, "MODE: old", "MODE: other");
    mustRun(team.world, apply());
    CHECK(team.running() == "1 other");
  }
}

TEST_CASE("job settings: those of a failed job can be applied on purpose, or to a later version") {
  JobTeam team;
  const World before = team.world;
  team.repository.editFile(kJobsManifest, "MODE: old", "MODE: new");
  const RunOptions pulled{.inventory = team.repository.inventory()};
  REQUIRE(team.job("2-crash").verdict == Verdict::kRolledBack);
  SUBCASE("with --set") {
    const auto set = [](ops::ApplyRequest& request) {
      request.versions[ServiceName("web")] = Version("1");
    };
    REQUIRE(run(team.world, applyWith(set), pulled).done());
    CHECK(team.running() == "1 new");
  }
  SUBCASE("after another job") {
    team.repository = before;
    team.pass("3");
    REQUIRE(run(team.world, apply(), pulled).done());
    CHECK(team.running() == "3 new");
  }
}

TEST_CASE("job settings: a job's template blocks only the deploys of its own application") {
  for (const bool is_installed : {true, false}) {
    JobTeam team(is_installed);
    team.repository.putFile("templates/app", "new\n");
    team.pass("2");
    team.world.editFile("services/api.yaml", "config:", "limits: {nofile: 600}\nconfig:");
    const Outcome other = run(team.world, deploy("api", "2"));
    REQUIRE_MESSAGE(other.done(), other.text());
    CHECK_FALSE(other.warned("templates/app"));
    const Outcome own = run(team.world, deploy("web", "3"));
    REQUIRE(own.error);
    CHECK(own.error->message.contains("templates/app by token:ci@"));
  }
}

TEST_CASE("job settings: a crash after the rollout loses none, and the next job ends the work") {
  for (const char* step : {"send settings", "replace bundle"}) {
    JobTeam team;
    team.repository.editFile(kJobsManifest, "MODE: old", "MODE: new");
    const auto copied = [&] {
      return team.mastersCopy()->services.at(ServiceName("web")).env.at("MODE").text;
    };
    team.job("2", atStep(step, [](Process& process) { process.kill(false); }));
    team.world.now += std::chrono::minutes(2);  // its lock expires
    CHECK(copied() == "old");
    const Outcome next = team.inMaster(deploy("web", "3"));
    REQUIRE_MESSAGE(next.done(), next.text());
    CHECK(team.running() == "3 new");
    team.pass("3");
    CHECK(copied() == "new");
  }
}

TEST_CASE("job settings: they are merged with what an operator sends meanwhile") {
  JobTeam team;
  team.repository.editFile(kJobsManifest, "MODE: old", "MODE: new");
  team.world.editFile(kJobsManifest, "count: 2", "count: 3");
  REQUIRE(team.job("2", atStep("replace bundle",
                               [&](Process&) { run(team.world, sync(), {.by_colleague = true}); }))
              .done());
  const Manifest merged = team.mastersCopy()->services.at(ServiceName("web"));
  CHECK(merged.place.count == 3);
  CHECK(merged.env.at("MODE").text == "new");
}

TEST_CASE("job settings: a template changes only for the job's application") {
  JobTeam team;
  team.repository.putFile("templates/app", "new\n");
  team.pass("2");
  mustRun(team.world, restart("api"));
  const auto copy = team.mastersCopy();
  CHECK(withPins(*copy, ServiceName("web")).templates.at("app").text == "new\n");
  CHECK(withPins(*copy, ServiceName("api")).templates.at("app").text == "old\n");
  CHECK(copy->templates.at("app").text == "old\n");
}

TEST_CASE("job settings: a process gets no further secret or variable") {
  JobTeam team;
  const std::pair<const char*, const char*> rows[] = {
      {"{{secret.other}}", "secret.other"},
      {"{{#secret}}{{other}}{{/secret}}", "secret.other"},
      {"{{=< >=}}<secret.other>", "secret.other"},
      {"{{vars.color}}", "vars.color"},
      {"{{#vars.db}}{{password}}{{/vars.db}}", "vars.db.password"}};
  for (const auto& [text, name] : rows) {
    team.repository.putFile("templates/app", text);
    team.refuse(name);
  }
  team.repository = team.world;
  team.repository.editFile("cluster.yaml", "name: shop", "name: store");
  team.refuse("vars.db");
}

TEST_CASE("job settings: the secrets of backups, routes and other processes are not granted") {
  World world(1,
              "secrets_from: {file: all.env}\ningress: {hosts: host1}\n"
              "backups: {repository: /b, env: {RESTIC_PASSWORD: \"{{secret.restic}}\"}}\n");
  world.putFile("services/shop.yaml", R"(service: shop
place: {hosts: [host1]}
run: [bin/server]
processes:
  site:
    stateful: true
    ports: {main: auto}
    env: {A: "{{secret.own}}"}
    backup: {dump: [bin/server, "{{secret.dump | raw}}"], load: [bin/server]}
    route: {host: shop.example.com, tls: {cert: "{{secret.cert}}", key: "{{secret.key}}"}}
  worker: {env: {B: "{{secret.mail}}"}}
)");
  const ServiceName shop("shop");
  const Grants grants = grantsOf(*world.inventory(), shop);
  CHECK(grants.at(ServiceName("shop-site")) == ValueNames{"secret.own"});
  World repository = world;
  repository.editFile("services/shop.yaml", "{{secret.own}}", "{{#secret}}{{restic}}{{/secret}}");
  const auto merged = ops::withJobSettings(
      *world.inventory(), {shop, ops::jobSettingsOf(*repository.inventory(), shop), grants});
  REQUIRE_FALSE(merged);
  CHECK(merged.error().code == Code::kStalePlan);
}

TEST_CASE("job settings: a dropped secret can return, until an operator has sent that manifest") {
  JobTeam team;
  World with = team.world;
  World without = team.world;
  without.editFile(kJobsManifest, kJobsToken, "");
  team.repository = without;
  team.pass("2");
  CHECK(team.running("TOKEN") == "2 none");
  mustRun(team.world, deploy("api", "2"));
  team.repository = with;
  team.pass("3");
  CHECK(team.running("TOKEN") == "3 first-token");
  team.repository = without;
  team.pass("4");
  REQUIRE(run(team.world, deploy("web", "5"), {.inventory = without.inventory()}).done());
  team.repository = with;
  team.refuse("secret.token");
}

TEST_CASE("job settings: a job does not undo the rollback of an operator's key") {
  JobTeam team;
  team.world.editFile(kJobsManifest, "env:", "limits: {nofile: 100}\nenv:");
  mustRun(team.world, deploy("web", "1"));
  mustRun(team.world, rollback("web"));
  team.repository = team.world;
  team.refuse("limits");
}

TEST_CASE("job settings: they need a release that the job could choose alone") {
  World world(1, "ingress: {hosts: host1}\n");
  world.putService("web", "{group: all}");
  world.putFile("services/tool.yaml",
                "service: tool\nrelease: none\nplace: {group: all}\nrun: [/bin/true]\n");
  Inventory inventory = *world.inventory();
  CHECK(ops::checkTakesSettings(inventory, ServiceName("web")));
  for (const char* name : {"tool", "clusterctl-ingress", "clusterctl-master"})
    CHECK_FALSE(ops::checkTakesSettings(inventory, ServiceName(name)));
  inventory.sign_off.required = true;
  CHECK_FALSE(ops::checkTakesSettings(inventory, ServiceName("web")));
}

TEST_CASE("job settings: their size and depth are bounded") {
  const auto is_read = [](const std::string& manifest, const std::string& file = "") {
    return ops::decodeJobSettings(dumpJson({{"format", 1},
                                            {"cluster", "c"},
                                            {"manifest", manifest},
                                            {"templates", {{"app", file}}},
                                            {"variables", Json::object()}}))
        .has_value();
  };
  CHECK(is_read("env: [[x]]"));
  CHECK_FALSE(is_read("env: x", std::string(ops::kLargestJobSettings, 'x')));
  CHECK_FALSE(is_read("env: " + std::string(100, '[') + std::string(100, ']')));
  CHECK_FALSE(is_read("run: [&a " + std::string(50'000, 'x') + ", *a, *a]"));
  CHECK_FALSE(is_read("[]"));
}

TEST_CASE("job settings: the right is stored in a digest that no older master matches") {
  test::MemoryRegisters registers;
  REQUIRE(ops::addApiToken(
      registers,
      {"ci", ops::TokenRole::kDeploy, "abc", {}, "", {.services = {"web"}, .settings = true}},
      false));
  CHECK(Json::parse(registers.read("limited-tokens")->value.text).at("tokens").at(0).at("sha256") ==
        "settings:abc");
  const ops::ApiToken token = ops::readApiTokens(registers).value().front();
  CHECK(token.digest == "abc");
  CHECK(token.limits.settings);
}

}  // namespace
}  // namespace cctl::opsim
