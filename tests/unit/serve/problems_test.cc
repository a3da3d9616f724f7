#include "serve/core/problems.h"

#include <doctest/doctest.h>

#include "model/config/master_service.h"
#include "model/core/consul_service.h"
#include "ops/doctor/remedies_host.h"
#include "serve/api/metrics.h"
#include "serve/api/token_advice.h"
#include "unit/serve/fake_cluster.h"

namespace cctl::serve {
namespace {

struct ThreeInstances {
  ThreeInstances() {
    Inventory inventory = *cluster.model().inventory();
    for (const char* name : {"web", "api"})
      inventory.services[ServiceName(name)].service = ServiceName(name);
    cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
    cluster.deploy("web", 3);
  }

  ServiceHealth health() {
    return summarize(cluster.model().snapshot()).services.at(ServiceName("web")).health;
  }
  // Their IDs. Each must have a next step and a metric.
  std::string problems() {
    const ClusterSummary summary = summarize(cluster.model().snapshot());
    const std::string metrics = metricsText(summary, {}, {});
    std::string ids;
    for (const ClusterProblem& problem : currentProblems(summary)) {
      CHECK_FALSE(problem.next.empty());
      CHECK(metrics.contains("clusterctl_problem{kind=\"" + problem.kindName() + '"'));
      ids += (problem.critical ? "!" : "") + problem.id() + " ";
    }
    return ids;
  }

  ClusterProblem first() { return currentProblems(summarize(cluster.model().snapshot())).at(0); }

  test::FakeCluster cluster{3};
};

TEST_CASE_FIXTURE(ThreeInstances, "a disk that cannot be written is a critical problem") {
  cluster.model().updateHost(HostName("host2"), [](HostView& host) {
    host.figures.disks = {{.total = 100, .free = 50, .unwritable = "Read-only file system"}};
  });
  CHECK(problems() == "!disk/host2// ");
  CHECK(first().text == "the disk cannot be written: Read-only file system");
}

TEST_CASE_FIXTURE(ThreeInstances, "the faults that a shim reports are problems of its host") {
  const auto report = [&](const protocol::HostFaults& faults) {
    cluster.model().updateHost(HostName("host2"),
                               [&](HostView& host) { host.figures.faults = faults; });
    return problems();
  };
  CHECK(report({.outages = {"link db.main: its port is taken"}}) == "!shim/host2// ");
  CHECK(report({.stale_views = {"nginx.conf cannot be written"}}) == "shim/host2// ");
  CHECK(report({.is_new_machine = true}) == "machine/host2// ");
  CHECK_FALSE(first().alert);
}

TEST_CASE_FIXTURE(ThreeInstances, "a registration that an agent has refused is a problem") {
  Inventory inventory = *cluster.model().inventory();
  inventory.services[ServiceName(kConsulService)].service = ServiceName(kConsulService);
  cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
  cluster.deploy(kConsulService, 1);
  REQUIRE(problems().empty());
  cluster.model().updateHost(HostName("host1"), [](HostView& host) {
    host.instances.back().status_text = "no service is named orders";
  });
  CHECK(problems() == "registration/host1/clusterctl-consul/0 ");
}

TEST_CASE_FIXTURE(ThreeInstances, "a shim of an older release is a problem of its host") {
  cluster.model().updateHost(HostName("host2"),
                             [](HostView& host) { host.shim_version = "0.1.0"; });
  CHECK(problems() == "old-shim/host2// ");
}

TEST_CASE_FIXTURE(ThreeInstances, "a master's host that is up without a master is a problem") {
  Inventory inventory = *cluster.model().inventory();
  inventory.serve.hosts = {HostName("host1"), HostName("host2"), HostName("host3")};
  cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
  CHECK(problems().empty());
  cluster.deploy(kMasterService, 2);
  REQUIRE(problems() == "missing-master/// ");
  CHECK(first().text == "no master is installed on host3");
  cluster.model().updateHost(HostName("host3"), [](HostView& host) { host.drained = true; });
  CHECK_FALSE(problems().contains("missing-master"));
}

TEST_CASE_FIXTURE(ThreeInstances, "each expiry is a problem and a series of its own") {
  const WallTime soon = SystemClock().wall() + std::chrono::days(1);
  cluster.model().setTokenExpiries(
      {{"token:a", "a", soon, std::chrono::days(2)}, {"token:b", "b", soon, std::chrono::days(2)}});
  CHECK(problems() == "expiry///token:a expiry///token:b ");
  CHECK(
      metricsText(summarize(cluster.model().snapshot()), {}, {}).contains(",item=\"token:b\"} 1"));
}

TEST_CASE_FIXTURE(ThreeInstances, "no primary, two, and a lapsed standby are problems") {
  const auto set = [&](const char* host, protocol::MemberStatus member) {
    cluster.model().updateHost(HostName(host),
                               [&](HostView& view) { view.instances.front().member = member; });
  };
  for (const char* host : {"host1", "host2", "host3"}) set(host, {});
  CHECK(problems() == "!primary//web/ ");
  set("host1", {.since = SystemClock().wall()});
  CHECK(problems().empty());
  for (const char* host : {"host1", "host2"}) set(host, {.is_primary = true});
  CHECK(problems() == "!primary//web/ ");
  set("host2", {.is_primary = true, .is_silent = true});
  CHECK(problems().empty());
  set("host2", {.lapse = "503"});
  CHECK(problems() == "instance/host2/web/1 ");
  set("host3", {.lapse = "503"});
  CHECK(problems().starts_with("!primary//web/ "));
  set("host3", {.lapse = "503", .lapsed_at = SystemClock().wall()});
  CHECK_FALSE(first().critical);
  set("host3", {});

  Manifest manifest;
  manifest.stateful = true;
  manifest.primary_probe = "api:/primary";
  manifest.backup.emplace();
  cluster.model().setManifest(ServiceName("web"), std::make_shared<Manifest>(manifest));
  cluster.setHostState("host2", HostState::kDown);
  CHECK(problems() == "host/host2// ");
  CHECK(first().alert.has_value());
  CHECK(first().notes.at(0).ends_with("'clusterctl apply web --skip-unreachable --without-data'"));
  cluster.setHostState("host3", HostState::kDown);
  CHECK(problems().contains("!primary//web/"));
}

TEST_CASE_FIXTURE(ThreeInstances,
                  "advice offers another host for one lapse, and doubts all three") {
  const auto lapse = [&](const char* host) {
    cluster.model().updateHost(HostName(host), [](HostView& view) {
      view.instances.front().failing_check = {protocol::FailingCheck::kFailuresOfLapse, "503"};
    });
  };
  const auto offers_move = [&](const Port& port) {
    Inventory inventory = *cluster.model().inventory();
    Manifest& manifest = inventory.services.at(ServiceName("web"));
    manifest.place.hosts = {HostName("host1"), HostName("host2"), HostName("host3")};
    manifest.place.count = 3;
    manifest.ports = {port};
    cluster.model().setManifest(manifest.service, std::make_shared<Manifest>(manifest));
    cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
    return std::ranges::count(first().next, "clusterctl migrate web/0 --from host1",
                              &NextStep::command) == 1;
  };
  lapse("host1");
  Port port;
  port.fixed = 9100;
  CHECK_FALSE(offers_move(port));  // every host has it
  CHECK(offers_move(Port()));
  lapse("host2");
  lapse("host3");
  for (const NextStep& step : first().next) {
    CHECK(!step.command.contains("migrate"));
    CHECK((!step.command.contains("restart")) == step.do_first.empty());
  }
}

TEST_CASE_FIXTURE(ThreeInstances, "a problem lasts only as long as its cause") {
  CHECK(problems().empty());
  cluster.setState("web", 0, protocol::InstanceState::kBackoff);
  cluster.setState("web", 2, protocol::InstanceState::kFailed);
  CHECK(health() == ServiceHealth::kDegraded);
  CHECK(problems() == "!instance/host3/web/2 instance/host1/web/0 ");
  cluster.setState("web", 0, protocol::InstanceState::kReady);
  cluster.setState("web", 2, protocol::InstanceState::kReady);
  CHECK(health() == ServiceHealth::kHealthy);
  CHECK(problems().empty());
}

TEST_CASE_FIXTURE(ThreeInstances,
                  "a down host is one problem, and its last report does not count") {
  cluster.setHostState("host2", HostState::kDown);
  CHECK(health() == ServiceHealth::kDegraded);
  CHECK(problems() == "!host/host2// ");
  cluster.setHostState("host1", HostState::kShimDown);
  cluster.setHostState("host3", HostState::kDown);
  CHECK(problems() == "!host/host1// !host/host2// !host/host3// ");
}

TEST_CASE_FIXTURE(ThreeInstances,
                  "no rollback is advised for errors after the restore or loss of a dependency") {
  cluster.deploy("db", 1);
  cluster.changeService("web", [](ServiceView& view) {
    view.desired.good = {{"0.9", "earlier"}};
    view.desired.changes.last = {"12345678", 1};
  });
  const auto manifest = std::make_shared<Manifest>();
  manifest->depends_on = {ServiceName("db")};
  const auto ingress = std::make_shared<ops::IngressReport>();
  ingress->errors["web"] = {.text = "requests fail", .follows_deploy = true};
  const auto advice = [&](size_t step = 0) {
    const auto snapshot = std::make_shared<ClusterSnapshot>(*cluster.model().snapshot());
    snapshot->manifests[ServiceName("web")] = manifest;
    snapshot->ingress = ingress;
    return currentProblems(summarize(snapshot)).back().next.at(step).command;
  };
  CHECK(advice().starts_with("clusterctl rollback web --change "));
  ingress->errors["web"].precedes_change = true;
  CHECK(advice() == "clusterctl logs web");
  manifest->hooks.pre_deploy.emplace();
  ingress->errors["web"].follows_restore = true;
  CHECK(advice() == "clusterctl logs web");
  CHECK(advice(1) == "clusterctl deploy web 1.0.0 --run-hooks");
  cluster.setHostState("host1", HostState::kDown);
  CHECK(advice() == "clusterctl status db");
}

TEST_CASE_FIXTURE(ThreeInstances, "the problems of a service stand below that of its dependency") {
  cluster.deploy("db", 1);
  cluster.changeService("web", [](ServiceView& view) {
    view.desired.good = {{"0.9", "earlier"}};
    view.desired.changes.last = {"12345678", 1};
  });
  const auto manifest = std::make_shared<Manifest>();
  manifest->depends_on = {ServiceName("db")};
  cluster.model().setManifest(ServiceName("web"), manifest);
  cluster.setState("web", 1, protocol::InstanceState::kBackoff);
  CHECK(first().next.back().aim == Aim::kUndo);
  cluster.setHostState("host1", HostState::kDown);
  cluster.setHostState("host3", HostState::kDown);
  CHECK(problems() == "!host/host1// !service-down//web/ instance/host2/web/1 !host/host3// ");
  const ClusterProblem effect = currentProblems(summarize(cluster.model().snapshot())).at(1);
  CHECK(effect.caused_by == "host/host1//");
  CHECK(effect.next.back().aim == Aim::kInspect);
  CHECK_FALSE(effect.alert);
}

TEST_CASE_FIXTURE(ThreeInstances, "a token is told whom to ask for what it cannot do") {
  const auto advice = [&](ops::TokenRole role, const std::string& command) {
    ClusterProblems all{{.text = "", .next = {ops::commandStep("Do it", command)}}};
    fitStepsToToken({"ci", role}, AdviceReader::kCommandLine, *cluster.model().inventory(), all);
    return ops::remedyLines(all.front().next).front();
  };
  CHECK(advice(ops::TokenRole::kRead, "logs web/0") == "next: clusterctl logs web/0");
  CHECK(advice(ops::TokenRole::kOperate, "data backup db") == "next: clusterctl data backup db");
  CHECK(advice(ops::TokenRole::kRead, "rollback web --change 12345678")
            .starts_with("next: ask someone with a token of the role operate"));
  CHECK(advice(ops::TokenRole::kOnCall, "rollback web") == "next: clusterctl rollback web");
  CHECK(advice(ops::TokenRole::kOnCall, "rollback web --allow-degraded").starts_with("next: ask"));
  CHECK(advice(ops::TokenRole::kOperate, "sync") ==
        "next: ask someone with SSH access to run clusterctl sync");
}

TEST_CASE_FIXTURE(ThreeInstances, "instances on one host are a problem if they can be spread") {
  const auto manifest = std::make_shared<Manifest>();
  manifest->service = ServiceName("api");
  manifest->place.group = "all";
  manifest->place.count = 2;
  manifest->failover.emplace();
  cluster.deploy("api", 1);
  cluster.model().setManifest(manifest->service, manifest);
  cluster.changeService("api", [](ServiceView& view) { view.desired.placement[1] = "host1"; });
  cluster.model().updateHost(HostName("host1"), [](HostView& host) {
    host.instances.push_back(host.instances.back());
    host.instances.back().index = 1;
  });
  CHECK(problems().empty());  // the inventory's `place` has no count, so `migrate` would refuse
  Inventory inventory = *cluster.model().inventory();
  inventory.services[manifest->service] = *manifest;
  cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
  for (const std::string spare : {"host2", "host3"}) {
    CHECK(first().next.at(0).command == "clusterctl migrate api/1 --to " + spare);
    CHECK_FALSE(first().alert);
    cluster.model().updateHost(HostName(spare), [](HostView& host) { host.drained = true; });
  }
  CHECK(problems().empty());
}

TEST_CASE_FIXTURE(ThreeInstances, "a master that is still connecting reports no problems") {
  for (const char* host : {"host1", "host2", "host3"})
    cluster.setHostState(host, HostState::kConnecting);
  CHECK(problems().empty());
}

TEST_CASE_FIXTURE(ThreeInstances, "a stopped instance is a problem unless an operator stopped it") {
  cluster.setState("web", 1, protocol::InstanceState::kStopped);
  CHECK(problems() == "instance/host2/web/1 ");
  cluster.changeService("web", [](ServiceView& view) { view.desired.held[1] = {}; });
  CHECK(problems().empty());
  CHECK(health() == ServiceHealth::kDegraded);
}

TEST_CASE_FIXTURE(ThreeInstances, "a missing instance is a problem except during a rollout") {
  cluster.model().updateHost(HostName("host1"), [](HostView& host) { host.instances.clear(); });
  CHECK(problems() == "instance/host1/web/0 ");
  cluster.changeService("web", [](ServiceView& view) { view.desired.rolling_to = "2.0.0"; });
  CHECK(problems().empty());
  CHECK(health() == ServiceHealth::kDeploying);
}

TEST_CASE_FIXTURE(ThreeInstances, "a host may report a new service before the master knows it") {
  cluster.model().updateHost(HostName("host1"), [](HostView& host) {
    protocol::InstanceStatus first = host.instances.front();
    first.service = "new";
    host.instances.push_back(first);
  });
  REQUIRE(summarize(cluster.model().snapshot()).services.at(ServiceName("new")).view == nullptr);
  CHECK(problems() == "");
}

TEST_CASE_FIXTURE(ThreeInstances, "an instance with two generations counts once, as ready") {
  cluster.model().updateHost(HostName("host1"), [](HostView& host) {
    protocol::InstanceStatus next = host.instances.front();
    next.generation = 2;
    next.state = protocol::InstanceState::kStarting;
    host.instances.push_back(next);
  });
  const ClusterSummary summary = summarize(cluster.model().snapshot());
  const ServiceSummary& web = summary.services.at(ServiceName("web"));
  CHECK(web.rows.size() == 4);
  CHECK(web.instances.size() == 3);
  CHECK(web.ready == 3);
}

TEST_CASE_FIXTURE(ThreeInstances, "a slow crash loop is a problem while the instance is ready") {
  const auto ready_for = [&](Millis time, int crashes) {
    cluster.model().updateHost(HostName("host1"), [&](HostView& host) {
      host.instances.front().since = SystemClock().wall() - time;
      host.instances.front().crashes = {crashes, WallTime(Millis(1'000))};
    });
    return problems();
  };
  CHECK(ready_for(Millis(5'000), 2).empty());
  CHECK(ready_for(Millis(600'000), 7).empty());
  CHECK(ready_for(Millis(5'000), 7) == "crashing/host1/web/0 ");
  CHECK(health() == ServiceHealth::kDegraded);
  CHECK(first().count == 7);
  CHECK(first().since == WallTime(Millis(1'000)));
  CHECK(first().next.front().command == "clusterctl logs web/0");
}

TEST_CASE_FIXTURE(ThreeInstances, "an instance may crash on a host that it has left") {
  cluster.model().updateHost(HostName("host1"), [](HostView& view) {
    view.instances.front().state = protocol::InstanceState::kBackoff;
    view.instances.front().crashes = {3, WallTime(Millis(1'000))};
    view.instances.front().last_exit.emplace();
  });
  cluster.changeService("web", [](ServiceView& view) { view.desired.placement[0] = "host2"; });
  CHECK(problems().contains("crashing/host1/web/0"));
}

TEST_CASE_FIXTURE(ThreeInstances, "if all instances crash, a rollback comes before a restart") {
  cluster.changeService("web", [](ServiceView& view) {
    view.desired.good = {{"0.9.0", "earlier"}, {"1.0.0", "deployed"}};
    view.desired.changes.last = {.id = "1a2b", .order = 1, .spec = "deployed"};
  });
  const auto advice_after_crashes_on = [&](const char* host) {
    cluster.model().updateHost(HostName(host), [&](HostView& view) {
      view.instances.front().since = SystemClock().wall();
      view.instances.front().crashes = {3, WallTime(Millis(1'000))};
    });
    return first().next.at(1).command;
  };
  CHECK(advice_after_crashes_on("host1") == "clusterctl restart web/0");
  CHECK(advice_after_crashes_on("host2") == "clusterctl restart web/0");
  CHECK(advice_after_crashes_on("host3") == "clusterctl rollback web --change 1a2b");
}

TEST_CASE_FIXTURE(ThreeInstances, "in an outage with a dead host, a rollback comes first too") {
  cluster.changeService("web", [](ServiceView& view) {
    view.desired.good = {{"0.9.0", "earlier"}, {"1.0.0", "deployed"}};
    view.desired.changes.last = {.id = "1a2b", .order = 1, .spec = "deployed"};
  });
  cluster.setHostState("host3", HostState::kDown);
  for (const char* host : {"host1", "host2"})
    cluster.model().updateHost(HostName(host), [](HostView& view) {
      view.instances.front().state = protocol::InstanceState::kBackoff;
      view.instances.front().crashes = {3, WallTime(Millis(1'000))};
    });
  REQUIRE(problems() ==
          "!host/host3// !service-down//web/ crashing/host1/web/0 crashing/host2/web/1 ");
  for (const ClusterProblem& one : currentProblems(summarize(cluster.model().snapshot())))
    if (one.service == "web") CHECK(one.next.at(1).aim == Aim::kUndo);
}

TEST_CASE_FIXTURE(ThreeInstances, "a lapse alerts after a minute, or once no instance serves") {
  const auto lapse = [&](const char* host, Millis age) {
    cluster.model().updateHost(HostName(host), [&](HostView& view) {
      view.instances.front().failing_check = {3, "503", SystemClock().wall() - age};
    });
  };
  lapse("host1", Millis(0));
  CHECK(problems() == "instance/host1/web/0 ");
  CHECK_FALSE(first().alert);
  lapse("host1", Millis(60'000));
  CHECK(first().alert);
  for (const char* host : {"host1", "host2", "host3"}) lapse(host, Millis(0));
  CHECK((first().critical && first().alert));
}

TEST_CASE_FIXTURE(ThreeInstances, "a service of which nothing serves is a problem") {
  const auto change = [&](const std::function<void(ServiceView&)>& edit) {
    cluster.changeService("web", edit);
    return problems();
  };
  const auto publish = [&](EndpointState state) {
    return change([&](ServiceView& web) {
      for (Endpoint& one : web.endpoints.endpoints) one.state = state;
    });
  };
  CHECK(publish(EndpointState::kUnhealthy) == "!service-down//web/ ");
  CHECK(publish(EndpointState::kDraining) == "!service-down//web/ ");
  CHECK(health() == ServiceHealth::kDown);
  CHECK(change([](ServiceView& web) { web.desired.held[0]; }) == "!service-down//web/ ");
  CHECK(first().text == "no instance serves: web/1, web/2 are drained");
  CHECK(first().next.at(0).command == "clusterctl undrain web/1");
  SUBCASE("not if it is stopped") {
    CHECK(change([](ServiceView& web) { web.desired.held[1] = web.desired.held[2]; }).empty());
  }
  SUBCASE("not during its first deploy") {
    CHECK(change([](ServiceView& web) {
            web.desired.rolling_to = std::exchange(web.desired.version, "");
          }).empty());
  }
}

TEST_CASE_FIXTURE(ThreeInstances, "what would prevent a failover is a problem") {
  using Kind = ops::FailoverObstacle::Kind;
  const auto with = [&](Kind kind, const char* host) {
    cluster.model().updateObstacles([&](ops::Obstacles& all) {
      all = {{.kind = kind, .service = "web", .index = 1, .host = host, .why = "the reason"}};
    });
    return problems();
  };
  CHECK(with(Kind::kMissingSpec, "") == "failover//web/ ");
  CHECK(with(Kind::kUnreadableSpec, "") == "failover//web/ ");
  CHECK(first().next.at(0).command == "clusterctl serve --install");
  CHECK(with(Kind::kUnstaged, "host2") == "failover/host2/web/ ");
  cluster.setState("web", 1, protocol::InstanceState::kFailed);
  CHECK(with(Kind::kFailedFailover, "host2") == "!instance/host2/web/1 ");
  CHECK(first().text.ends_with("its failover has failed: the reason"));
  cluster.setHostState("host2", HostState::kDown);
  CHECK(with(Kind::kUnstaged, "host2") == "!host/host2// ");
}

TEST_CASE_FIXTURE(ThreeInstances, "a job's missed run is a problem") {
  cluster.model().updateHost(HostName("host2"), [](HostView& host) {
    host.instances.front().job.emplace().missed_run = WallTime(Millis(1'000));
  });
  CHECK(problems() == "missed-run/host2/web/1 ");
}

TEST_CASE_FIXTURE(ThreeInstances, "a job whose last run has failed is not healthy") {
  cluster.model().updateHost(HostName("host1"), [](HostView& host) {
    host.instances.front().job.emplace().last_run.emplace().succeeded = false;
  });
  CHECK(health() == ServiceHealth::kDegraded);
}

TEST_CASE_FIXTURE(ThreeInstances, "a job's run that blocks the next one is a problem") {
  cluster.model().updateHost(HostName("host2"), [](HostView& host) {
    host.instances.front().job =
        protocol::JobStatus{.next_run = WallTime(-std::chrono::hours(1)),
                            .running_since = WallTime(-std::chrono::hours(2))};
  });
  CHECK(problems() == "missed-run/host2/web/1 ");

  Manifest manifest;
  manifest.schedule.emplace().timeout =
      std::chrono::duration_cast<Millis>(SystemClock().wall() - WallTime()) + std::chrono::hours(3);
  cluster.model().setManifest(ServiceName("web"), std::make_shared<Manifest>(manifest));
  CHECK(problems().empty());
}

TEST_CASE_FIXTURE(ThreeInstances,
                  "a database outside the volumes is a problem, but a cache is none") {
  const auto problems_with = [&](const char* path) {
    cluster.model().updateHost(HostName("host2"), [&](HostView& host) {
      host.instances.front().layer_databases.push_back({path});
    });
    return problems();
  };
  CHECK(problems_with("/tmp/fonts.db").empty());
  CHECK(problems_with("/home/app/.cache/pip/index.db").empty());
  CHECK(problems_with("/app/orders.db") == "data//web/ ");
  for (const bool stateful : {false, true}) {
    Manifest manifest;
    manifest.stateful = stateful;
    cluster.model().setManifest(ServiceName("web"), std::make_shared<Manifest>(manifest));
    CHECK((first().next.back().do_first == "set `stateful: false`") != stateful);
  }
}

TEST_CASE_FIXTURE(ThreeInstances, "a backup that has failed or is overdue is a problem") {
  const auto problems_with = [&](const protocol::BackupStatus& backup) {
    cluster.model().updateHost(HostName("host2"),
                               [&](HostView& host) { host.instances.front().backup = backup; });
    return problems();
  };
  CHECK(problems_with({.overdue_at = WallTime::max()}) == "");
  CHECK(problems_with({.failure = "full", .overdue_at = WallTime::max()}) == "backup/host2/web/1 ");
  CHECK(problems_with({.overdue_at = WallTime()}) == "backup/host2/web/1 ");
}

TEST_CASE_FIXTURE(ThreeInstances, "a dead host names its services, and explains their alerts") {
  cluster.deploy("api", 1);
  cluster.model().setAlerts({{"crash-loop/host1/web/0", "crash-loop", "host1", "web", "gave up"},
                             {"memory/host2", "memory", "host2", "", "memory is at 95%"}});
  cluster.setHostState("host1", HostState::kDown);
  CHECK(problems() == "!host/host1// alert/memory/host2// ");
  CHECK(first().services == std::vector<std::string>{"api", "web"});
}

TEST_CASE_FIXTURE(ThreeInstances, "a member that cannot serve is a problem although it is up") {
  cluster.model().updateMaster(
      [](MasterView& master) { master.unusable_members["host3"].why = "its log is damaged"; });
  CHECK(problems() == "registry/host3// ");
  cluster.setHostState("host3", HostState::kDown);
  CHECK(problems() == "!host/host3// ");
}

TEST_CASE_FIXTURE(ThreeInstances, "a member that its full disk stops is one critical problem") {
  cluster.model().updateHost(
      HostName("host3"), [](HostView& host) { host.figures.disks = {{.total = 100, .free = 0}}; });
  const auto fault_with = [&](const ops::Remedies& next) {
    cluster.model().updateMaster(
        [&](MasterView& master) { master.unusable_members["host3"] = {"why", {}, next}; });
    return problems();
  };
  CHECK(fault_with(ops::forWipedMember(HostName("host3"), true)) ==
        "disk/host3// registry/host3// ");
  CHECK(fault_with(ops::forMemberDisk(HostName("host3"))) == "!disk/host3// ");
  CHECK(first().loses_member);
}

TEST_CASE_FIXTURE(ThreeInstances, "a failure counts although the registry has no such instance") {
  cluster.setState("web", 2, protocol::InstanceState::kFailed);
  cluster.changeService("web", [](ServiceView& view) { view.desired.placement.erase(2); });
  CHECK(problems() == "!instance/host3/web/2 ");
  CHECK(first().instance_has_failed);
}

TEST_CASE_FIXTURE(ThreeInstances, "metrics escape their labels") {
  cluster.changeService("web", [](ServiceView& view) { view.desired.version = "a\"b\\\n"; });
  cluster.setState("web", 1, protocol::InstanceState::kFailed);
  const std::string text = metricsText(summarize(cluster.model().snapshot()), {}, {});
  for (const char* line : {R"(clusterctl_service_info{service="web",version="a\"b\\\n"} 1)",
                           R"(clusterctl_service_ready_instances{service="web"} 2)",
                           R"(clusterctl_instance_ready{service="web",index="1",host="host2"} 0)"})
    CHECK_MESSAGE(text.contains(line), line);
}

TEST_CASE_FIXTURE(ThreeInstances, "a peak, and errors that have ended, advise no change") {
  cluster.changeService("web", [](ServiceView& view) {
    view.desired.good = {{"0.9", "earlier"}};
    view.desired.changes.last = {"12345678", 1};
  });
  ops::IngressReport report;
  report.errors["web"] = {.text = "requests fail", .follows_deploy = true};
  cluster.model().setIngress(report);
  CHECK(first().next.front().aim == Aim::kUndo);
  SUBCASE("ended") { report.errors["web"].is_ongoing = false; }
  SUBCASE("peak") {
    report.peaks["web"] = "traffic has risen";
    report.dead = {{.service = "web", .proxy = "host1", .routes = {"a.test/"}}};
  }
  cluster.model().setIngress(report);
  const ClusterProblems all = currentProblems(summarize(cluster.model().snapshot()));
  CHECK(all.size() == 1 + report.dead.size());
  for (const ClusterProblem& one : all) {
    CHECK(ops::remedyLines(one.next) == std::vector<std::string>{"next: clusterctl logs web"});
    CHECK(!one.text.contains("firewall"));
  }
}

}  // namespace
}  // namespace cctl::serve
