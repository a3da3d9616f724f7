#include <doctest/doctest.h>

#include "model/config/master_service.h"
#include "ops/advice/remedies.h"
#include "ops/doctor/remedies_host.h"
#include "serve/alerts/alert_ledger.h"
#include "serve/alerts/alert_messages.h"
#include "serve/alerts/alert_targets.h"
#include "serve/alerts/deploy_events.h"
#include "serve/alerts/pager_messages.h"
#include "unit/serve/fake_cluster.h"

namespace cctl::serve {
namespace {

using Messages = std::vector<std::string>;

// A leader of three hosts, with web/0 on host1 and web/1 on host2.
class AlertWorld {
 public:
  AlertWorld() {
    Inventory inventory = *cluster.model().inventory();
    LeaderAlert rule;
    rule.target = ExecTarget{{"/bin/page"}};
    rule.on = {LeaderEvent::kCrash,    LeaderEvent::kCrashLoop, LeaderEvent::kHostDown,
               LeaderEvent::kFailover, LeaderEvent::kBrake,     LeaderEvent::kQuorumAtRisk,
               LeaderEvent::kDisk};
    rule.thresholds[LeaderEvent::kDisk] = {90, Millis(60'000)};
    inventory.leader_alerts = {rule};
    inventory.services[ServiceName("web")].failover.emplace();
    inventory.services[ServiceName("web")].place.count = 2;
    cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
    cluster.deploy("web", 2);
    changeMaster([](MasterView& master) { master.leads = true; });
    ledger.state = {now};
    turn();
  }

  void changeMaster(const std::function<void(MasterView&)>& change) {
    cluster.model().updateMaster(change);
  }
  void journal(const std::string& kind, bool is_alert = true) {
    now += Millis(1);
    cluster.model().addEvent({0, now, kind, "host1", "web", 0, "exit 3", 1, is_alert});
  }

  // Returns "EVENT" or "resolved EVENT" for each new alert. Every turn sees all events again.
  Messages turn() {
    const auto snapshot = cluster.model().snapshot();
    const AlertInput input{*snapshot, cluster.model().eventsAfter(0), silences, now,
                           currentProblems(summarize(snapshot, now))};
    ledger.watchQuorum(input);
    if (snapshot->master.leads) ledger.update(input);
    Messages messages;
    for (const PendingAlert& pending : std::exchange(ledger.state.outbox, {})) {
      messages.push_back((pending.alert.resolved ? "resolved " : "") + pending.alert.event);
      sent.push_back(pending.alert);
    }
    return messages;
  }

  Messages after(int seconds) {
    Messages messages = turn();
    for (int i = 0; i < seconds; ++i) {
      now += Millis(1'000);
      messages.append_range(turn());
    }
    return messages;
  }

  void pageForProblems() {
    Inventory inventory = *cluster.model().inventory();
    inventory.leader_alerts.front().on = {LeaderEvent::kProblem};
    cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
  }

  void changeLeader() {
    const uint64_t revision = cluster.registers().read("alerts").value().revision;
    REQUIRE(writeAlertState(cluster.registers(), ledger.state, revision).value().swapped);
    ledger = {};
    ledger.state = readAlertState(cluster.registers(), now).value();
  }

  test::FakeCluster cluster{3};
  AlertLedger ledger;
  WallTime now{Millis(1'700'000'000'000)};
  std::vector<Silence> silences;
  std::vector<Alert> sent;
};

TEST_CASE_FIXTURE(AlertWorld, "alerts: a failing target is a problem") {
  ledger.state.failing["key"] = {"exec /bin/page", "no such program", now};
  changeLeader();
  cluster.model().setAlerts(openAlertsOf(ledger.state));
  const ClusterProblems problems = currentProblems(summarize(cluster.model().snapshot(), now));
  REQUIRE(problems.size() == 1);
  CHECK(problems[0].kindName() == "undelivered");
  CHECK(problems[0].text == "the leader cannot send alerts by exec /bin/page: no such program");
}

TEST_CASE("alerts: a master names a webhook by its position, not by the line of its own copy") {
  Inventory inventory;
  inventory.leader_alerts.resize(3);
  inventory.leader_alerts[0].target = WebhookTarget{};
  inventory.leader_alerts[1].target = ExecTarget{{"/bin/page"}};
  inventory.leader_alerts[2].target = WebhookTarget{};
  CHECK(targetName(inventory, inventory.leader_alerts[1]) == "exec /bin/page");
  CHECK(targetName(inventory, inventory.leader_alerts[2]) == "webhook 2 of 2 in cluster.yaml");
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: with the only master's host lost, the advice replaces it") {
  cluster.deploy(kMasterService, 1);
  cluster.model().updateMaster([](MasterView& master) { master.leader.clear(); });
  cluster.setHostState("host1", HostState::kSuspect);
  const ClusterProblems problems = currentProblems(summarize(cluster.model().snapshot(), now));
  const auto problem = std::ranges::find(problems, ProblemKind::kNoLeader, &ClusterProblem::kind);
  REQUIRE(problem != problems.end());
  CHECK(ops::instructionOf(problem->next.front()) ==
        "change serve.hosts, then run clusterctl serve --install --skip-unreachable");
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a promised failover that fails is corrected once") {
  cluster.setHostState("host2", HostState::kDown);
  CHECK(turn() == Messages{"host-down"});
  for (const char* why : {"no room", "on host3: crashed"}) {
    cluster.model().updateObstacles([&](ops::Obstacles& all) {
      all = {{.service = "web", .index = 1, .host = "host2", .why = why}};
    });
    turn();
    cluster.model().updateObstacles([](ops::Obstacles& all) { all.clear(); });
    turn();
  }
  REQUIRE(sent.size() == 2);
  CHECK(sent[1].id == sent[0].id);
  CHECK(sent[1].text.contains("web/1: failover has failed, and is being retried: no room"));
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a failed failover that completes is corrected once") {
  cluster.setHostState("host2", HostState::kDown);
  cluster.model().updateObstacles([](ops::Obstacles& all) {
    all = {{.service = "web", .index = 1, .host = "host2", .why = "no room"}};
  });
  CHECK(turn() == Messages{"host-down"});
  cluster.model().updateObstacles([](ops::Obstacles& all) { all.clear(); });
  CHECK(after(10).empty());
  CHECK(!ledger.state.open.at("host-down/host2").message.contains("has failed"));
  cluster.changeService("web", [](ServiceView& web) { web.desired.placement[1] = "host3"; });
  CHECK(after(30) == Messages{"failover", "host-down"});
  CHECK(sent.back().id == sent.front().id);
  CHECK(!sent.back().text.contains("has failed"));
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: the text of a service's alert follows its problems") {
  pageForProblems();
  cluster.setState("web", 0, protocol::InstanceState::kFailed);
  REQUIRE(after(15) == Messages{"problem"});
  cluster.setState("web", 0, protocol::InstanceState::kReady);
  cluster.setState("web", 1, protocol::InstanceState::kFailed);
  CHECK(after(15).empty());
  REQUIRE(ledger.state.open.size() == 1);
  CHECK(ledger.state.open.begin()->second.lastMessage().text.starts_with("web/1"));
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a restarted master ends PagerDuty's lost quorum") {
  Inventory inventory = *cluster.model().inventory();
  inventory.leader_alerts.front().target =
      WebhookTarget{.url = {"http://pager.test/", {}}, .routing_key = {"key", {}}};
  cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
  changeMaster([](MasterView& master) { master.has_quorum = master.leads = false; });
  REQUIRE(after(20) == Messages{"quorum-at-risk"});
  ledger = {};
  changeMaster([](MasterView& master) { master.has_quorum = master.loaded = true; });
  REQUIRE(after(20) == Messages{"resolved quorum-at-risk"});
  CHECK(pagerDutyEvent("prod", "key", sent[0])["dedup_key"] ==
        pagerDutyEvent("prod", "key", sent[1])["dedup_key"]);
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: the first message of a crash loop has its severity") {
  cluster.setState("web", 0, protocol::InstanceState::kFailed);
  journal("crash-loop");
  REQUIRE(turn() == Messages{"crash-loop"});
  CHECK(sent[0].severity() == "critical");
  CHECK_FALSE(sent[0].had_other_severity);
}

TEST_CASE("alerts: the entries of a history become deploy events") {
  const auto kind = [](const char* action, const ops::ChangeEnd& end) {
    ops::HistoryEntry entry;
    entry.change.action = action;
    entry.end = end;
    return deployEventOf(entry).value_or(ClusterEvent()).kind;
  };
  CHECK(kind("restart", {}).empty());
  CHECK(kind("rollback", {}) == "deploy");
  CHECK(kind("deploy", {ops::Ending::kPartial, ops::kStoppedAfterCanary}) == "deploy");
  CHECK(kind("deploy", {ops::Ending::kPartial, "web/1 on host2: crashed"}) == "deploy-failed");
  CHECK(kind("deploy", {ops::Ending::kInterrupted, ""}) == "deploy-failed");
}

TEST_CASE("alerts: a crash is sent once, also across a change of leader") {
  AlertWorld world;
  world.journal("crash");
  world.journal("crash", false);
  CHECK(world.turn() == Messages{"crash"});
  world.journal("crash");
  world.changeLeader();
  CHECK(world.turn() == Messages{"crash"});
  CHECK(world.turn().empty());
  for (size_t i = 0; i < AlertLedger::kMostSeen; ++i) world.journal("crash");
  CHECK(world.turn().size() == AlertLedger::kMostSeen);
  CHECK(world.turn().empty());
}

TEST_CASE("alerts: a successor reports the failover, and resolves the outage under the same id") {
  AlertWorld world;
  world.cluster.setHostState("host2", HostState::kCutOff);
  CHECK(world.turn() == Messages{"host-down"});
  world.cluster.setHostState("host2", HostState::kDown);
  CHECK(world.turn() == Messages{"host-down"});
  CHECK(world.sent.back().text.contains("web/1: failover is due 10s"));
  world.cluster.changeService("web", [](ServiceView& web) { web.desired.placement[1] = "host3"; });
  world.cluster.setHostState("host2", HostState::kSuspect);
  world.changeLeader();
  CHECK(world.turn() == Messages{"failover"});
  CHECK(world.sent.back().text == "web/1 failed over from host2 to host3");
  world.cluster.setHostState("host2", HostState::kUp);
  CHECK(world.turn() == Messages{"resolved host-down"});
  CHECK(world.sent.back().id == world.sent.front().id);
}

TEST_CASE("alerts: a crash loop stays open until the instance is ready") {
  AlertWorld world;
  world.cluster.setState("web", 0, protocol::InstanceState::kFailed);
  world.journal("crash-loop");
  CHECK(world.turn() == Messages{"crash-loop"});
  world.cluster.setState("web", 0, protocol::InstanceState::kStarting);
  CHECK(world.turn().empty());
  world.cluster.setState("web", 0, protocol::InstanceState::kReady);
  CHECK(world.turn() == Messages{"resolved crash-loop"});
}

TEST_CASE("alerts: a silence drops events, and postpones conditions until it ends") {
  AlertWorld world;
  world.silences = {{"id", "", "host1", "", world.now + Millis(60'000)}};
  world.journal("crash");
  world.cluster.setHostState("host1", HostState::kDown);
  world.changeMaster([](MasterView& master) { master.brake = "too many"; });
  CHECK(world.turn() == Messages{"brake"});
  world.now += Millis(60'000);
  CHECK(world.turn() == Messages{"host-down"});
}

TEST_CASE("alerts: a threshold must be exceeded for its whole duration") {
  AlertWorld world;
  const auto after = [&](int seconds, uint64_t used) {
    world.now += std::chrono::seconds(seconds);
    world.cluster.model().updateHost(
        HostName("host3"), [&](HostView& host) { host.figures = {0, 1, 100, used, 100}; });
    return world.turn();
  };
  CHECK(after(0, 95).empty());
  CHECK(after(50, 90).empty());
  CHECK(after(1, 95).empty());
  CHECK(after(59, 95).empty());
  CHECK(after(1, 95) == Messages{"disk"});
  world.changeLeader();
  CHECK(after(1, 95).empty());
  CHECK(after(1, 10) == Messages{"resolved disk"});
}

TEST_CASE("alerts: the leader reports a quorum that is at risk, and any master one that is lost") {
  AlertWorld world;
  world.changeMaster([&](MasterView& master) {
    master.registry_members = {HostName("host1"), HostName("host2"), HostName("host3")};
  });
  world.cluster.setHostState("host3", HostState::kDown);
  CHECK(world.turn() == Messages{"host-down", "quorum-at-risk"});
  world.changeMaster([](MasterView& master) { master.leads = master.has_quorum = false; });
  CHECK(world.turn().empty());
  world.now += Millis(3'000);
  CHECK(world.turn() == Messages{"quorum-at-risk"});
  world.changeMaster([](MasterView& master) { master.has_quorum = true; });
  CHECK(world.turn() == Messages{"resolved quorum-at-risk"});
  world.changeMaster([](MasterView& master) { master.has_quorum = false; });
  world.turn();
  world.now += Millis(3'000);
  CHECK(world.turn() == Messages{"quorum-at-risk"});
}

TEST_CASE("alerts: a drained host that is switched off pages nobody") {
  AlertWorld world;
  world.changeMaster([&](MasterView& master) {
    master.registry_members = {HostName("host1"), HostName("host2"), HostName("host3")};
  });
  world.cluster.model().updateHost(HostName("host3"), [](HostView& host) { host.drained = true; });
  world.cluster.setHostState("host3", HostState::kDown);
  CHECK(world.turn().empty());
}

TEST_CASE("alerts: a problem without an event of its own is sent once it lasts") {
  AlertWorld world;
  world.pageForProblems();
  world.cluster.setState("web", 0, protocol::InstanceState::kStopped);
  CHECK(world.turn().empty());
  world.now += Millis(10'000);
  CHECK(world.turn() == Messages{"problem"});
  world.changeLeader();
  CHECK(world.turn().empty());
  world.cluster.setState("web", 0, protocol::InstanceState::kReady);
  CHECK(world.turn() == Messages{"resolved problem"});
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a host pages after 30 s, or at once if a service is down") {
  pageForProblems();
  cluster.setHostState("host2", HostState::kDown);
  CHECK(after(29).empty());
  SUBCASE("it returns") {
    cluster.setHostState("host2", HostState::kUp);
    CHECK(after(60).empty());
  }
  SUBCASE("it stays away") {
    changeLeader();
    CHECK(after(1) == Messages{"host-down"});
  }
  SUBCASE("the other instance goes too") {
    cluster.setHostState("host1", HostState::kDown);
    CHECK(turn() == Messages{"host-down", "host-down"});
  }
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a flapping host keeps one alert open until it is stable") {
  pageForProblems();
  Messages messages;
  for (int i = 0; i < 20; ++i) {
    for (const HostState state : {HostState::kCutOff, HostState::kDown, HostState::kUp}) {
      cluster.setHostState("host3", state);
      messages.append_range(after(5));
    }
    if (i == 10) changeLeader();
  }
  CHECK(messages == Messages{"host-down"});
  CHECK(after(290).empty());
  CHECK(after(10) == Messages{"resolved host-down"});
}

TEST_CASE_FIXTURE(AlertWorld,
                  "alerts: a service pages once, and once more if it becomes critical") {
  pageForProblems();
  cluster.setState("web", 0, protocol::InstanceState::kBackoff);
  CHECK(after(20) == Messages{"problem"});
  cluster.setState("web", 1, protocol::InstanceState::kBackoff);
  CHECK(after(20) == Messages{"problem"});
  CHECK(sent.back().text.starts_with("web: 0 of 2"));
  journal("crash-loop");
  CHECK(after(60).empty());
  cluster.setState("web", 0, protocol::InstanceState::kReady);
  CHECK(after(20) == Messages{"resolved problem"});
  cluster.setState("web", 1, protocol::InstanceState::kReady);
  CHECK(after(20) == Messages{"resolved problem"});
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: an outage that comes and goes with crashes pages once") {
  pageForProblems();
  cluster.model().updateHost(HostName("host1"),
                             [&](HostView& host) { host.instances.front().crashes = {5, now}; });
  cluster.setState("web", 0, protocol::InstanceState::kBackoff);
  Messages messages;
  for (int i = 0; i < 6; ++i) {
    cluster.setState(
        "web", 1, i % 2 == 0 ? protocol::InstanceState::kBackoff : protocol::InstanceState::kReady);
    messages.append_range(after(20));
  }
  CHECK(messages == Messages{"problem"});
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: an outage after a crash loop pages again") {
  pageForProblems();
  cluster.setState("web", 0, protocol::InstanceState::kFailed);
  journal("crash-loop");
  REQUIRE(after(20) == Messages{"crash-loop"});
  cluster.setState("web", 1, protocol::InstanceState::kBackoff);
  CHECK(after(20) == Messages{"problem"});
  CHECK(sent.back().text.starts_with("web: 0 of 2"));
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a recovered service does not page for its old crashes") {
  pageForProblems();
  const auto crash = [&](int count, protocol::InstanceState state) {
    for (const int index : {0, 1}) {
      cluster.setState("web", index, state);
      cluster.model().updateHost(HostName(fmt::format("host{}", index + 1)), [&](HostView& host) {
        host.instances.front().crashes = {count, now};
        host.instances.front().since = now;
      });
    }
  };
  crash(4, protocol::InstanceState::kBackoff);
  REQUIRE(after(20) == Messages{"problem"});
  crash(4, protocol::InstanceState::kReady);
  CHECK(after(200) == Messages{"resolved problem"});
  crash(5, protocol::InstanceState::kReady);
  CHECK(after(20) == Messages{"problem"});
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: one dead member of the registry pages once") {
  pageForProblems();
  changeMaster([](MasterView& master) {
    master.registry_members = {HostName("host1"), HostName("host2"), HostName("host3")};
  });
  cluster.setHostState("host3", HostState::kDown);
  CHECK(after(90) == Messages{"host-down"});
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: the broken disk of a member of the registry pages once") {
  pageForProblems();
  cluster.model().updateHost(HostName("host3"), [](HostView& host) {
    host.figures.disks = {{.total = 100, .free = 50, .unwritable = "Read-only file system"}};
  });
  CHECK(after(20) == Messages{"problem"});
  changeMaster([](MasterView& master) {
    master.unusable_members["host3"] = {"read-only", {}, ops::forMemberDisk(HostName("host3"))};
  });
  CHECK(after(90).empty());
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a second expiry pages while the first is open") {
  pageForProblems();
  std::vector<Expiry> expiries;
  for (const char* name : {"token:a", "token:b"}) {
    expiries.push_back({name, name, now + std::chrono::days(1), std::chrono::days(2)});
    cluster.model().setTokenExpiries(expiries);
    CHECK(after(20) == Messages{"problem"});
  }
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a colon separates a host from the error of its shim") {
  cluster.setHostState("host3", HostState::kShimDown);
  cluster.model().updateHost(HostName("host3"),
                             [](HostView& host) { host.detail = "its sshd answers"; });
  REQUIRE(turn() == Messages{"host-down"});
  CHECK(sent.back().text.starts_with("host3: its sshd answers"));
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: PagerDuty gets a rise under a new key, and ends the old") {
  Inventory inventory = *cluster.model().inventory();
  inventory.leader_alerts.front() = {.on = {LeaderEvent::kProblem},
                                     .target = WebhookTarget{.routing_key = {"key", {}}}};
  cluster.model().setInventory(std::make_shared<const Inventory>(inventory));
  after(1);
  sent.clear();
  cluster.setHostState("host2", HostState::kCutOff);
  REQUIRE(after(40) == Messages{"host-down"});
  cluster.changeService("web", [](ServiceView& web) { web.desired.placement.erase(0); });
  REQUIRE(after(5) == Messages{"host-down", "resolved host-down"});
  const auto key = [&](size_t i) { return pagerDutyEvent("prod", "key", sent.at(i))["dedup_key"]; };
  CHECK(key(1) != key(0));
  CHECK(key(2) == key(0));
  changeLeader();
  REQUIRE(turn() == Messages{"resolved quorum-at-risk"});
  cluster.setHostState("host2", HostState::kUp);
  REQUIRE(after(5) == Messages{"resolved host-down"});
  CHECK(key(4) == key(1));
}

TEST_CASE("alerts: the heartbeat stops only while every other target fails") {
  Inventory inventory;
  inventory.leader_alerts = {{.on = {LeaderEvent::kHeartbeat}, .target = ExecTarget{{"/beat"}}}};
  AlertState state;
  CHECK_FALSE(canAlertNobody(inventory, state));
  for (const char* program : {"/page", "/chat"})
    inventory.leader_alerts.push_back(
        {.on = {LeaderEvent::kProblem}, .target = ExecTarget{{program}}});
  state.failing[targetKey(inventory.leader_alerts[1])] = {};
  CHECK_FALSE(canAlertNobody(inventory, state));
  state.failing[targetKey(inventory.leader_alerts[2])] = {};
  CHECK(canAlertNobody(inventory, state));
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: an unreachable host resolves none") {
  pageForProblems();
  cluster.setState("web", 0, protocol::InstanceState::kBackoff);
  CHECK(after(10) == Messages{"problem"});
  cluster.setHostState("host1", HostState::kDown);
  CHECK(after(60) == Messages{"host-down"});
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: an unhealthy instance pages only if it does not come back") {
  pageForProblems();
  cluster.setState("web", 0, protocol::InstanceState::kUnhealthy);
  journal("unhealthy");
  CHECK(after(29).empty());
  CHECK(after(60) == Messages{"unhealthy"});
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a planned restart pages only when it has failed") {
  pageForProblems();
  cluster.deploy("db", 1);
  cluster.setState("db", 0, protocol::InstanceState::kStarting);
  for (const bool is_requested : {true, false}) {
    cluster.model().updateHost(HostName("host1"), [&](HostView& host) {
      host.instances.back().is_requested = is_requested;
      host.instances.back().since = now;
    });
    CHECK(after(25).empty() == is_requested);
  }
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a planned restart that is stuck pages") {
  pageForProblems();
  cluster.deploy("db", 1);
  cluster.setState("db", 0, protocol::InstanceState::kStarting);
  cluster.model().updateHost(HostName("host1"), [&](HostView& host) {
    host.instances.back().is_requested = true;
    host.instances.back().since = now;
  });
  CHECK(after(90).size() == 1);
}

TEST_CASE(
    "alerts: an outbox beyond a register's size is stored in part, and Slack markup is escaped") {
  AlertWorld world;
  const Alert alert{"id", "crash", "", "", "<!channel> " + std::string(900, 'x')};
  world.ledger.state.outbox.assign(1'000, {alert, {"target"}});
  world.changeLeader();
  REQUIRE(world.ledger.state.outbox.size() == 126);  // halved until it fits
  CHECK(world.ledger.state.outbox.back().alert.text.starts_with("875 alerts could not be sent"));
  CHECK(alertMessage("demo", std::vector{alert})
            .at("text")
            .get<std::string>()
            .starts_with("[demo] crash: &lt;!channel&gt;"));
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: a certificate that turns critical pages again") {
  pageForProblems();
  const auto lasting = [&](bool critical, int seconds) {
    cluster.model().setIngress({.problems = {{.kind = "certificate",
                                              .service = "web",
                                              .text = "expires",
                                              .next = {stepOf(Remedy::kSync)},
                                              .critical = critical}}});
    return after(seconds).size();
  };
  CHECK(lasting(false, 20) == 1);
  CHECK(lasting(true, 5) == 1);
  CHECK(sent.back().id == sent.front().id);
  CHECK(sent.front().severity() == "warning");
  CHECK((sent.back().critical && sent.back().had_other_severity));
  changeLeader();
  CHECK(lasting(false, 20) == 0);
  CHECK(lasting(true, 5) == 0);
  CHECK(lasting(false, 70) == 0);
  silences = {{.until = now + Millis(10'000)}};
  CHECK(lasting(true, 5) == 0);
  CHECK(lasting(true, 20) == 1);
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: an unhealthy instance that turns critical pages again") {
  pageForProblems();
  cluster.setState("web", 0, protocol::InstanceState::kUnhealthy);
  journal("unhealthy");
  CHECK(after(40) == Messages{"unhealthy"});
  for (int outage = 0; outage < 2; ++outage) {
    cluster.setState("web", 0, protocol::InstanceState::kFailed);
    CHECK(after(40) == Messages{"unhealthy"});
    CHECK(sent.back().text.ends_with("critical\n  next: clusterctl logs web/0"));
    cluster.setState("web", 0, protocol::InstanceState::kUnhealthy);
    CHECK(after(70).empty());
  }
}

TEST_CASE_FIXTURE(AlertWorld, "alerts: an unreachable host that turns critical pages again") {
  pageForProblems();
  cluster.setHostState("host2", HostState::kCutOff);
  CHECK(after(40) == Messages{"host-down"});
  cluster.changeService("web", [](ServiceView& web) { web.desired.placement.erase(0); });
  CHECK(after(5) == Messages{"host-down"});
}

TEST_CASE_FIXTURE(AlertWorld,
                  "alerts: an event ends with its first remedy, however long its text") {
  changeMaster([](MasterView& master) { master.brake = std::string(2'000, 'x'); });
  REQUIRE(turn() == Messages{"brake"});
  CHECK(sent.back().text.ends_with("x\n  next: clusterctl failover resume"));
  cluster.setHostState("host2", HostState::kDown);
  REQUIRE(turn() == Messages{"host-down"});
  CHECK(sent.back().text.ends_with("\n  next: clusterctl doctor --limit host2"));
  cluster.setState("web", 0, protocol::InstanceState::kFailed);
  journal("crash-loop");
  REQUIRE(turn().at(0) == "crash-loop");
  CHECK(sent.at(2).text.ends_with("\n  next: clusterctl logs web/0"));
}

TEST_CASE("alerts: the URL chooses the message, and a log mentions nobody") {
  const std::vector<Alert> alerts = {{.event = "crash", .text = "``` @here <users/all> \xff"}};
  const auto body = [&](const std::string& url) {
    return Json::parse(webhookPost({"https://" + url}, "c", alerts, {}).body);
  };
  const Json standard = Json::parse(dumpJson(alertMessage("c", alerts)));
  for (const char* url : {"hooks.slack.com/services/x", "a.webhook.office.com/webhookb2/x",
                          "notdiscord.com/api/webhooks/1/x", "discord.com.test/discord.com"})
    CHECK(body(url) == standard);
  CHECK(body("PTB.discordapp.com:443/api/v10/webhooks/1/x") ==
        Json{{"content", "```\n[c] crash: `'` @here <users/all> \ufffd\n```"},
             {"allowed_mentions", {{"parse", Json::array()}}}});
  CHECK(body("discord.com/api/webhooks/1/x/slack?wait=true").at("text") ==
        "[c] crash: ``` @\u200bhere &lt;users/all&gt; \ufffd");
  CHECK(body("chat.googleapis.com/v1/spaces/x/messages") ==
        Json{{"text", "```\n[c] crash: `'` @here <\u200busers/all> \ufffd\n```"}});
  for (const char* url :
       {"a.westus.logic.azure.com:443/x", "a.environment.api.powerplatform.com/x"}) {
    Json teams = body(url);
    CHECK(teams["attachments"][0]["content"]["body"][0]["inlines"][0]["text"] ==
          "[c] crash: ``` @here <users/all> \ufffd");
    CHECK(teams.erase("type") + teams.erase("attachments") == 2);
    CHECK(teams == standard);
  }
}

TEST_CASE("alerts: those that do not fit into a chat's message wait for the next") {
  for (const auto& [url, limit] :
       std::map<std::string, size_t>{{"https://discord.com/api/webhooks/1/x", 2'000},
                                     {"https://a.logic.azure.com/x", 28'000},
                                     {"https://chat.googleapis.com/x", 32'000}}) {
    const std::vector<Alert> due(50, {.text = std::string(900, '<')});
    const WebhookPost post = webhookPost({url}, "c", due, {});
    CHECK(post.body.size() <= limit);
    CHECK((post.count > 0 && post.count < due.size()));
  }
}

}  // namespace
}  // namespace cctl::serve
