// Manifest keys for hooks, jobs, stateful services, secrets and peers.
#include <doctest/doctest.h>

#include <csignal>

#include "inventory_fixture.h"
#include "marked_problem.h"
#include "model/config/rollback_spec.h"
#include "model/config/spec.h"
#include "model/core/host_paths.h"
#include "model/place/placement.h"
#include "model/render/secret_uses.h"

namespace cctl::workload_test {
namespace {

using namespace std::chrono_literals;
using Words = std::vector<std::string>;

constexpr char kHead[] = "service: app\nplace: {group: solvers}\nrun: [/bin/app]\n";

Inventory inventoryWith(const std::string& lines, const std::string& cluster_lines = "") {
  return fixture::mustLoad(fixture::kCluster + cluster_lines, kHead + lines);
}

const Manifest& appOf(const Inventory& inventory) {
  return inventory.services.at(ServiceName("app"));
}

Manifest manifestWith(const std::string& lines) { return appOf(inventoryWith(lines)); }

Rendered mustRender(const RenderInput& input) {
  const auto rendered = renderInstance(input);
  if (!rendered) throw std::runtime_error(rendered.error().message);
  return *rendered;
}

Spec specOf(const Inventory& inventory) {
  return parseSpec(canonicalSpec(inventory, appOf(inventory), Version("1"))).value();
}

TEST_CASE("workload: a wrong value is one error at its line and column") {
  const std::pair<std::string, const char*> cases[] = {
      {"release: ^no", "release: \"no\" is not one of required, none"},
      {"release: none\nshared: ^[a]", "shared cannot be combined with `release: none`"},
      {"release: none\nworkdir: ^release", "cannot be combined with `release: none`"},
      {"release: none\ncheck: [^bin/check]", "is a path in the release"},
      {"release: none\nenv: {A: ^'{{release_dir}}'}", "release_dir"},
      {"workdir: ^app", "is not release, data or an absolute path"},
      {"workdir: ^'{{nothing}}'", "nothing"},
      {"shared: ^uploads", "shared: a single value where a list"},
      {"shared: [^/uploads]", "is not a path inside the release"},
      {"shared: [^a/../b]", "is not a path inside the release"},
      {"shared: [a, ^a]", "a is named twice"},
      {"shared: [^a/b, a]", "a/b lies inside a"},
      {"capabilities: [^net_bind_servce]", "did you mean \"net_bind_service\"?"},
      {"tags: [^'']", "a tag must be one line"},
      {"hooks: {^predeploy: [a]}", "did you mean \"pre_deploy\"?"},
      {"hooks: {pre_deploy: ^bin/migrate}", "hooks.pre_deploy: a single value where a list"},
      {"hooks: {post_deploy: ^{timeout: 1m}}", "hooks.post_deploy.run is missing"},
      {"hooks: {pre_start: {run: [a], timeout: ^2d}}", "hooks.pre_start.timeout: 2d is not"},
      {"hooks: {pre_deploy: [a, ^'{{vars.none}}']}", "none"},
      {"hooks: {pre_stop: ^bin/stop}", "hooks.pre_stop: a single value where a list"},
      {"limits: {nice: ^20}", "is not a whole number from -20 to 19"},
      {"limits: {oom_score: ^-1001}", "is not a whole number from -1000 to 1000"},
      {"limits: {cpus: ^1.5}", "use `limits.cpu` for an amount of CPU time"},
      {"limits: {cpus: [0, ^3-2]}", "is not a list of CPUs"},
      {"limits: {cpus: ^[]}", "the list is empty"},
      {"secrets: {key: {file: ^'{{host.zone}}.pem'}}", "its only tags are {{host.name}}"},
      {"secrets: {key: {command: [pass, ^'{{hostname}}']}}", "its only tags are {{host.name}}"},
      {"limits: {nice: ^'+-5'}", "is not a whole number"},
      {"check: ^[]", "check: names no program"},
      {"reload: ^USR2", "reload needs exactly one of signal and run"},
      {"reload: ^{signal: HUP, run: [a]}", "reload needs exactly one of signal and run"},
      {"reload: {signal: ^USR3}", "reload.signal"},
      {"reload: {signal: ^KILL}", "a process cannot handle KILL"},
      {"reload: {signal: HUP, timeout: ^1s}", "applies only to reload.run"},
      {"schedule: ^'61 2 * * *'", "schedule: "},
      {"schedule: ^{timezone: UTC}", "schedule.cron is missing"},
      {"schedule: {cron: '@daily', timezone: ^../x}", "schedule.timezone"},
      {"schedule: {cron: '@daily', timeout: ^soon}", "schedule.timeout"},
      {"schedule: '@daily'\nports: ^{a: auto}", "ports does not apply to a job"},
      {"schedule: '@daily'\nhealth: ^{ready: {notify: true}}", "health does not apply to a job"},
      {"schedule: '@deploy'\nfailover: ^true", "a task runs only during a deploy"},
      {"schedule: {cron: '@daily', retries: ^-1}", "schedule.retries"},
      {"schedule: ^{cron: '@deploy', retries: 1}", "schedule.retries does not apply to a task"},
      {"limits: {memory: 1G, reserve: ^2G}", "is more than the instance may use"},
      {"stateful: ^yes", "stateful: \"yes\" is not one of true, false"},
      {"stateful: true\nfailover: ^{after: 5s}", "a stateful service cannot fail over"},
      {"schedule: '@daily'\nupgrade: {order: ^start-first}", "would run two processes"},
      {"failover: ^10s", "write {after: 10s}"},
      {"failover: ^maybe", "is not one of true, false"},
      {"failover: {after: ^10}", "failover.after"},
      {"stop: {target: ^all}", "is not one of group, main"},
      {"restart: {limit: ^never}", "is not a limit"},
      {"restart: {memory: ^1K}", "restart.memory: "},
      {"restart: {memory: ^{for: 1m}}", "restart.memory.above is missing"},
      {"restart: {memory: {above: 1G, for: ^x}}", "restart.memory.for"},
      {"limits: {memory: 1G}\nrestart: {memory: ^1G}", "is never exceeded"},
      {"ports: {a: {protocol: ^sctp}}", "is not one of tcp, udp"},
      {"ports: {a: {socket: true, protocol: ^udp}}", "a UDP port cannot be a passed socket"},
      {"ports: {a: {protocol: udp}}\nhealth: {ready: {tcp: ^a}}", "a is a UDP port"},
      {"secrets: {^a.b: {env: A}}", "is not a valid name"},
      {"secrets: {a: ^{env: A, file: b}}", "secrets.a: expected exactly one source"},
      {"secrets: {a: {^vault: x}}", "unknown key \"secrets.a.vault\""},
      {"secrets: {a: {env: ^$A}}", "write the name without '$'"},
      {"secrets: {a: {file: ^''}}", "secrets.a.file: not a path"},
      {"secrets: {a: {command: ^pass}}", "secrets.a.command: a single value where a list"},
      {"secrets: {token: {env: A}}\nenv: {A: ^'{{secret.tokn}}'}", "token"},
  };
  for (const auto& one : cases)
    fixture::checkMarkedProblem(fixture::kCluster, kHead + one.first, one.second);
}

TEST_CASE("workload: a job has one instance or shards, and no dependent service") {
  for (const char* place : {"{group: solvers, per_host: 1}", "{hosts: [host1, host2]}",
                            "{hosts: [host1], per_host: 2}"})
    fixture::checkMarkedProblem(
        fixture::kCluster,
        fmt::format("service: app\nrun: [a]\nschedule: '@daily'\nplace: ^{}", place),
        "a job has one instance on one host");

  const MemoryFiles files(
      {{"inv/cluster.yaml", fixture::kCluster},
       {"inv/services/app.yaml", std::string(kHead) + "schedule: '@daily'"},
       {"inv/services/s.yaml", std::string(fixture::kManifest) + "depends_on: [app]"}});
  CHECK(fixture::textOf(loadInventory(files, "inv").problems) ==
        "inv/services/s.yaml:5:14: depends_on: app is a job and has no endpoints; remove it from "
        "depends_on\n");
}

TEST_CASE("workload: values and defaults survive a spec") {
  const Manifest app = specOf(inventoryWith(R"(
hooks: {pre_deploy: [bin/migrate], pre_start: {run: [bin/prepare], timeout: 5s}}
check: [bin/check]
reload: {signal: USR2}
failover: true
shared: [uploads, public/cache]
capabilities: [net_raw, CAP_NET_BIND_SERVICE]
tags: [b, a]
stop: {target: main}
restart: {limit: none, memory: {above: 512M, for: 1m}}
ports: {tcp: 53, udp: {port: 53, protocol: udp}}
)"))
                           .manifest;
  CHECK(app.hooks.pre_deploy.value().timeout == 10min);
  CHECK(app.hooks.pre_start.value().timeout == 5s);
  CHECK(!app.hooks.post_deploy);
  CHECK(app.check.value().timeout == 30s);
  CHECK(app.reload.value().signal == SIGUSR2);
  CHECK(app.failover.value().after == 10s);
  CHECK(app.shared == Words{"uploads", "public/cache"});
  CHECK(app.capabilities == Words{"net_bind_service", "net_raw"});
  CHECK(app.tags == Words{"b", "a"});
  CHECK(app.stop.main_only);
  CHECK(app.restart.unlimited);
  CHECK(app.restart.memory.value().above == 512u << 20);
  CHECK(app.restart.memory.value().duration == 1min);
  CHECK(!app.ports.at(0).udp);
  CHECK(app.ports.at(1).udp);

  const Manifest job =
      manifestWith("schedule: {cron: '30 2 * * *', timezone: Europe/Berlin, timeout: 1h}");
  CHECK(job.schedule.value().cron == "30 2 * * *");
  CHECK(job.schedule.value().timezone == "Europe/Berlin");
  CHECK(job.schedule.value().timeout == Millis(1h));
  CHECK(job.upgrade.order == UpgradeOrder::kStopFirst);
  CHECK(manifestWith("stateful: true\nfailover: false").upgrade.order == UpgradeOrder::kStopFirst);
  CHECK(manifestWith("stateful: false").upgrade.order == UpgradeOrder::kStartFirst);
}

TEST_CASE("workload: a TCP and a UDP port with one number do not clash") {
  const Inventory inventory = inventoryWith("ports: {tcp: 53, udp: {port: 53, protocol: udp}}");
  const Placed first{{ServiceName("app"), 0}, HostName("host1")};
  const Placed second{{ServiceName("app"), 1}, HostName("host1")};
  CHECK(checkFixedPorts(inventory, {first}).empty());
  CHECK(checkFixedPorts(inventory, {first, second}).size() == 2);
}

TEST_CASE("workload: a rollback to a spec from before `stateful` still stops first") {
  const Spec then = specOf(inventoryWith("failover: true\nupgrade: {order: start-first}"));
  const auto back = placedAsNow(then, manifestWith("stateful: true"));
  REQUIRE(back);
  CHECK(back->manifest.stateful);
  CHECK(!back->manifest.failover);
  CHECK(back->manifest.upgrade.order == UpgradeOrder::kStopFirst);
}

TEST_CASE("workload: commands and the working directory are rendered") {
  const Inventory inventory = inventoryWith(R"(
workdir: release
hooks: {pre_deploy: [a, '{{version}}'], post_deploy: [b], pre_start: [c, '{{instance.name}}']}
check: [d, '{{conf_dir}}']
reload: {run: [e, '{{host.name}}']}
)");
  const RenderInput input = sampleInput(inventory, appOf(inventory));
  const Rendered rendered = mustRender(input);
  CHECK(rendered.pre_deploy == Words{"a", "1.0.0"});
  CHECK(rendered.post_deploy == Words{"b"});
  CHECK(rendered.pre_start == Words{"c", "app/0"});
  CHECK(rendered.check.at(1).ends_with("/conf"));
  CHECK(rendered.reload == Words{"e", "host1"});
  CHECK(rendered.workdir.ends_with("/app/1.0.0"));

  const Inventory shared = inventoryWith("workdir: release\nshared: [uploads]");
  CHECK(mustRender(sampleInput(shared, appOf(shared))).workdir ==
        paths::linkedReleaseDir("/opt/clusterctl", "app", 0, 1));

  const Inventory relative = inventoryWith("release: none\nworkdir: '{{service}}'");
  CHECK(sampleInput(relative, appOf(relative)).version == Version(kSystemVersion));
  CHECK(!renderInstance(sampleInput(relative, appOf(relative))));
}

TEST_CASE("workload: secrets") {
  const Inventory inventory = fixture::mustLoad(MemoryFiles(
      {{"inv/cluster.yaml",
        std::string(fixture::kCluster) +
            "secrets: {db: {env: DB}, admin: {command: [pass, admin]}, idle: {env: IDLE}}"},
       {"inv/templates/private", "password={{secret.db}}"},
       {"inv/templates/public", "{{! secret.idle }}{{service}}"},
       {"inv/services/app.yaml", std::string(kHead) + R"(
secrets: {db: {file: keys/db}}
hooks: {pre_deploy: [migrate, '{{secret.admin}}']}
config:
  - {template: private, path: a}
  - {template: public, path: c}
)"}}));
  const Manifest& app = appOf(inventory);
  RenderInput input = sampleInput(inventory, app);
  input.secrets = {{"db", "db-value\n"}, {"admin", "admin-value"}, {"idle", "idle-value"}};
  input.deploy_hooks = DeployHooks::kSkip;
  const Rendered rendered = mustRender(input);

  SUBCASE("a file that the manifest and the inventory both name is mentioned once") {
    const SecretSource file{SecretSource::Kind::kFile, "shop.env"};
    CHECK(SecretSource{.kind = SecretSource::Kind::kEntry, .collections = {file, file}}.text() ==
          "file shop.env");
  }
  SUBCASE("only the used ones are needed, and the manifest's source wins") {
    const SecretSources needed = neededSecrets(inventory, app);
    CHECK(needed.size() == 2);
    CHECK(needed.at("db").text() == "file keys/db");
    CHECK(needed.at("admin").text() == "command `pass admin`");
    CHECK(neededSecrets(inventory, app, DeployHooks::kSkip).size() == 1);
  }
  SUBCASE("a generation stores and masks only its own values") {
    CHECK(rendered.files.at(0).content == "password=db-value\n");
    CHECK(rendered.secrets == Words{"db-value"});
    CHECK(secretsInFacts(rendered.facts) == SecretValues{{"db", "db-value\n"}});
  }
  SUBCASE("a deploy hook's values are masked too") {
    input.deploy_hooks = DeployHooks::kInclude;
    CHECK(mustRender(input).secrets == Words{"admin-value", "db-value"});
  }
  SUBCASE("facts replace the source") {
    input.secrets.clear();
    CHECK(!renderInstance(input));
    input.facts = rendered.facts;
    CHECK(mustRender(input) == rendered);
  }
  SUBCASE("a sample uses placeholders") {
    CHECK(mustRender(sampleInput(inventory, app)).files.at(0).content == "password=(secret db)");
  }
}

TEST_CASE("workload: a plain value under secrets is refused and not repeated") {
  const std::string problems = fixture::manifestProblems(
      std::string(kHead) + "secrets: {db: hunter22}\nenv: {A: '{{secret.db}}'}");
  CHECK(problems ==
        "inv/services/s.yaml:4:15: secrets.db: expected exactly one source; use {env: NAME}, "
        "{file: PATH} or {command: [PROGRAM, ARGUMENT]}\n");
}

TEST_CASE("workload: variables called secret and peers keep their meaning and facts") {
  const Inventory inventory = inventoryWith(R"(
vars: {db: {secret: {key: k}, peers: p}}
env: {A: '{{#vars.db}}{{secret.key}}{{peers}}{{/vars.db}}'}
)");
  RenderInput input = sampleInput(inventory, appOf(inventory));
  input.peers.clear();
  const Rendered rendered = mustRender(input);
  CHECK(rendered.env.at("A") == "kp");
  CHECK(neededSecrets(inventory, appOf(inventory)).empty());
  CHECK(rendered.facts ==
        R"({"host":{"address":"192.0.2.1","labels":{"rack":"a"},"name":"host1"},"secrets":[],)"
        R"("vars":{"db":{"peers":"p","secret":{"key":"k"}}}})");
}

TEST_CASE("workload: a shell variable in env gets a warning") {
  const auto warnings = [](const std::string& value) {
    return fixture::textOf(
        fixture::load(fixture::kCluster, kHead + ("env: {A: '" + value + "'}")).warnings);
  };
  CHECK(warnings("x${DB}").starts_with("inv/services/s.yaml:4:10: env.A: ${DB} is passed as it"));
  CHECK(warnings("${DB:-x}").contains("{env: DB}"));
  for (const char* value : {"$5", "${{service}}", "${", "${}"}) CHECK(warnings(value).empty());
}

TEST_CASE("workload: peers") {
  const Inventory inventory = inventoryWith(R"(
ports: {peer: 2380, admin: auto}
env: {ALL: '{{#peers}}{{index}}@{{host}}={{address}}:{{port.peer}}{{^last}},{{/last}}{{/peers}}'}
)");
  CHECK(usesPeers(appOf(inventory), inventory.templates));
  CHECK(!usesPeers(manifestWith(""), {}));
  RenderInput input = sampleInput(inventory, appOf(inventory));
  input.peers = {{2, HostName("host3"), "10.0.0.3"}, {0, HostName("host1"), "10.0.0.1"}};
  const Rendered rendered = mustRender(input);
  CHECK(rendered.env.at("ALL") == "0@host1=10.0.0.1:2380,2@host3=10.0.0.3:2380");

  input.peers.clear();
  CHECK(!renderInstance(input));
  input.facts = rendered.facts;
  CHECK(mustRender(input) == rendered);

  // An auto port has no number before its instance starts.
  fixture::checkMarkedProblem(
      fixture::kCluster,
      std::string(kHead) + "ports: {a: auto}\nenv: {A: ^'{{#peers}}{{port.a}}{{/peers}}'}",
      "port.a");
}

}  // namespace
}  // namespace cctl::workload_test
