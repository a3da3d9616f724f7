#include "sim/cluster/regressions.h"

#include <iostream>

#include "sim/cluster/contact_checks.h"
#include "sim/cluster/oracle.h"
#include "sim/cluster/schedule.h"

namespace cctl::opsim {
namespace {

// web/0 starts on host3 and web/1 on host4. `front` runs on host1 and host4.
struct Regression {
  const char* name;
  const char* events;
  const char* service;
  const char* expected;  // its ready endpoints after the last event, as "HOST VERSION, ..."
};

constexpr Regression kRegressions[] = {
    {"a host that shuts down is withdrawn as fast as one that loses power",
     "$ failover pause; wait 2000; shutdown host4; wait 3500", "web", "host3 1"},
    {"a host that boots without its shim loses even the last endpoint",
     "$ stop web/0; wait 4000; $ failover pause; wait 2000; power-off host4; boot-without-shim "
     "host4; wait 40000",
     "web", ""},
    {"silence never withdraws the last endpoint",
     "$ stop web/0; wait 4000; $ failover pause; wait 2000; power-off host4; wait 40000", "web",
     "host4 1"},
    {"a deploy stops waiting for a host that is down",
     "$ deploy web 2; wait 1000; power-off host4; wait 13000", "web", "host3 1, host5 1"},
    {"a ready replacement is published while another hangs",
     "$ retire db; wait 3000; $ retire job; wait 3000; $ migrate web/0 host4; wait 5000; hang "
     "host5 web; power-off host4; wait 6000",
     "web", "host3 1"},
    {"a full disk sends the failover to the next host", "fill host5; power-off host4; wait 9000",
     "web", "host3 1, host3 1"},
    {"drained hosts do not count for the brake",
     "$ drain host5; wait 6000; $ drain host2; wait 6000; power-off host5; power-off host2; wait "
     "5000; power-off host4; wait 6000",
     "web", "host3 1, host3 1"},
    {"releasing the brake restarts the failover delays",
     "power-off host2; power-off host4; power-off host5; wait 20000; boot host5; wait 2000; boot "
     "host4; wait 9000",
     "web", "host3 1, host4 1"},
    {"a stop reaches a host that it skipped",
     "power-off host4; wait 4000; $ stop front --skip-unreachable; wait 20000; boot host4; wait "
     "10000",
     "front", ""},
    {"a stop also holds for a stateful instance that waits after its host's boot",
     "power-off host5; wait 4000; $ stop db --skip-unreachable; wait 20000; boot host5; wait 30000",
     "db", ""},
    {"a rollout reaches a host that it skipped",
     "power-off host4; wait 4000; $ deploy front 2 --skip-unreachable; wait 20000; boot host4; "
     "wait 15000",
     "front", "host1 2, host4 2"},
    {"a later start without a quorum is recorded",
     "$ stop front/1; wait 5000; $ start front/1 --without-quorum; wait 5000", "front",
     "host1 1, host4 1"},
    {"a failover starts no old version from a restored registry",
     "back-up-registry; $ deploy web 2; wait 20000; rewind-service web; power-off host4; wait "
     "20000",
     "web", "host3 1, host4 1"},
    {"a restored registry rolls nothing back",
     "back-up-registry; $ deploy db 2; wait 10000; restore-registry; wait 60000", "db", "host5 2"},
    {"a host that was given up does not start its stateful instance under a leader",
     "power-off host5; wait 4000; $ migrate db/0 host4 --without-data; wait 15000; boot host5; "
     "wait 30000",
     "db", "host4 1"},
    {"a stateful instance starts at boot without a leader",
     "freeze master1; freeze master2; power-off host5; boot host5; wait 16000", "db", "host5 1"},
    {"the source of a move does not start at boot, even without a leader",
     "freeze master1; freeze master2; $ migrate db/0 host4; wait 3150; power-off host5; wait "
     "30000; boot host5; wait 30000",
     "db", "host4 1"},
    {"a retired instance does not start on its outdated copy",
     "$ migrate db/0 host4; wait 5000; $ retire db; wait 5000; power-off host4; $ deploy db 1 "
     "--skip-unreachable; wait 20000",
     "db", ""},
    {"a restored registry starts no instance on the copy that a move has left",
     "back-up-registry; $ migrate db/0 host4; wait 5000; power-off host4; restore-registry; wait "
     "60000",
     "db", ""},
    {"a host that returns before the lock keeps the data that a move would give up",
     "power-off host5; $ migrate db/0 host3 --without-data; wait 700; boot host5; wait 20000", "db",
     "host5 1"},
};

// The oracle of the random schedules judges these.
constexpr const char* kMustConverge[] = {
    "power-off host2; power-off host1; $ retire web; wait 30",
    ("with installed-masters; edit setting; $ deploy web 1 --pipeline --settings; wait 300; $ "
     "deploy web 2 --lock-wait --pipeline"),
    ("with installed-masters; edit setting; $ deploy web 3-crash --pipeline --settings; wait "
     "30000; "
     "edit secret; $ apply web; wait 12000; $ deploy web 2 --pipeline --settings"),
    ("with no-masters shop; cut host4; $ stop shop-worker --skip-unreachable; "
     "break host4 shop-worker"),
    "with shop history; $ rollback web; wait 20000; $ rollback shop; wait 20000; $ rollback shop",
    ("with no-masters history; edit setting; $ apply; wait 20000; edit more; $ apply; wait 20000; "
     "$ "
     "rollback web"),
    "$ retire db --outdated",
    ("$ deploy web 2; wait 12000; $ deploy web 1 --stale-secrets --runner; fill host4; wait 12000; "
     "$ retire web; wait 6000; compare rollback web"),
    ("with no-masters; $ migrate web/0 host5; wait 3700; kill-command; wait 12000; "
     "$ deploy web 1 --canary-only"),
    ("with shop; edit process; shutdown host5; $ retire web; wait 6000; "
     "$ deploy web 1 --skip-unreachable; wait 6000; kill-command; edit route"),
    "$ deploy db 1 --outdated --without-data; wait 700; cut host3 master1",
    "wait 12000; $ deploy web 1 --outdated",
    "fill host1; power-off host3",
    "fill host4; $ retire web",
    "$ deploy web 3-crash --outdated; wait 30; $ stop web --without-quorum",
    "fill host5; power-off host3",
    "$ stop front/1; wait 5000; fill host4; power-off host3",
    "power-off host5; wait 6000; $ retire db --outdated; wait 6000; boot host5",
    "fill host3; $ stop web; wait 12000; $ deploy web 1; wait 6000; heal host3",
    "shutdown host4; wait 3300; cut host5; $ stop web/1 --without-quorum; wait 12000; heal host5",
    ("freeze host3; $ migrate web/0 host5 --skip-unreachable; wait 6000; power-off host5; "
     "boot host5"),
    ("freeze host4; $ deploy web 2 --skip-unreachable; wait 3000; $ deploy web 1 "
     "--skip-unreachable; power-off host3; wait 1500; boot host3"),
    ("shutdown host1; fill host5; wait 15000; $ deploy web 1 --skip-unreachable; wait 700; $ stop "
     "web --skip-unreachable; wait 6700; shutdown host2; wait 700"),
    ("$ retire db; wait 6000; power-off host3; $ drain host5 --outdated; $ deploy db 2 "
     "--skip-unreachable --without-data; wait 700; $ migrate db/0 host4 --without-data"),
    ("power-off host5; power-off host4; wait 1500; $ deploy db 2 --skip-unreachable --scaled; wait "
     "1500; boot host5"),
    ("$ deploy db 2 --skip-unreachable --scaled; wait 3000; shutdown host5; $ deploy db 1 "
     "--outdated; $ retire db; wait 12000; boot host5"),
    ("$ deploy web 2 --outdated; wait 6000; wait 3000; fill host1; $ deploy web 1 --outdated; wait "
     "1500; freeze host3; wait 3000; $ deploy web 3-crash --skip-unreachable; wait 300; heal "
     "host3"),
    ("$ migrate db/0 host3; wait 12000; $ deploy db 2 --without-data; wait 1500; $ deploy db 1 "
     "--scaled; wait 300; power-off host3; wait 3000; $ deploy db 3-crash --skip-unreachable "
     "--scaled"),
    ("$ deploy db 2 --scaled; wait 300; power-off host5; wait 12000; fill host5; shutdown host2; $ "
     "apply; wait 3000; boot host5"),
    "$ deploy db 1 --scaled; wait 1500; $ deploy db 2 --outdated; $ stop db --without-quorum",
    ("power-off host4; $ retire db; wait 6000; $ drain host5 --skip-unreachable; $ deploy db 2 "
     "--skip-unreachable"),
    ("power-off host1; fill host4; hang host4 front; wait 3000; $ stop web/1; wait 12000; heal "
     "host4"),
    "cut host5; $ migrate db/0 host3 --without-data; wait 30; heal host5",
    "cut host5; $ migrate db/0 host3 --without-data; wait 6000; heal host5",
    "$ stop db; wait 3000; power-off host5; wait 12000; $ retire db --outdated; boot host5",
    "shutdown host5; cut host1; wait 12000; boot host5; freeze host5; shutdown host4",
    ("$ stop web/0; wait 6000; $ deploy web 2; wait 700; power-off host4; $ deploy web 1 "
     "--skip-unreachable; wait 700; boot host4"),
    ("shutdown host4; wait 6000; boot host4; $ stop web --without-quorum; wait 12000; power-off "
     "host5; $ start web --without-quorum"),
    ("hang host1 front; power-off host5; $ retire web; wait 12000; boot host5; wait 6000; "
     "restore-registry"),
    ("power-off host4; wait 9000; edit secret; edit variable; $ failover pause; wait 3000; $ stop "
     "web/0; wait 9000; $ deploy web 1 --skip-unreachable; wait 20000; $ start web/0; wait 9000"),
    ("with shop; power-off host4; wait 9000; edit secret; $ deploy shop 1 --skip-unreachable; wait "
     "20000; boot host4"),
    "with shop; $ deploy shop 2; wait 3000; interrupt-command",
    "with shop; edit process; $ apply",
    "with installed-masters shop; edit process; break host4 shop-worker",
    "with no-masters shop; $ drain host4; edit route; $ deploy shop 1 --canary-only; edit process",
    ("$ stop web --without-quorum; wait 1500; fill host4; wait 6000; $ retire front "
     "--skip-unreachable"),
    ("$ deploy web 2; wait 300; $ restart web --lock-wait; kill-waiter; wait 900; $ deploy web 1 "
     "--lock-wait"),
    "$ deploy web 2 --canary-only; wait 9000; $ deploy web 2 --colleague",
    ("with no-masters shop; $ apply; $ start shop-site/0; power-off host3; $ rollback web; $ "
     "deploy web 2; $ apply web; $ deploy db 3-crash --skip-unreachable; $ deploy shop 2 "
     "--skip-unreachable"),
    "with shop; power-off host4; $ deploy shop 2 --skip-unreachable; wait 6000; edit process",
    ("fill host4; power-off host1; $ deploy front 3-crash --skip-unreachable; shutdown host4; wait "
     "12000; boot host4"),
    ("with no-masters shop; hang host4 shop-worker; $ deploy shop 1 --skip-unreachable "
     "--canary-only; wait 6000; cut host4; $ apply shop --skip-unreachable; wait 12000; heal "
     "host4"),
    "with no-masters shop; $ migrate db/0 host4 --skip-unreachable; wait 3000; restore-registry",
    ("with no-masters; $ retire db --outdated; wait 300; cut host2; $ deploy db 3-crash "
     "--without-data; wait 6000; freeze host5"),
    "$ retire db; wait 9000; $ deploy db 2 --canary-only",
    "with shop; $ deploy shop 2 --canary-only; wait 9000; edit process",
    "with no-masters; $ retire web; wait 6000; wipe host4",
    "power-off host3; $ retire job --skip-unreachable",
    "shutdown host3; wait 12000; hang host5 web; boot host3",
    "with installed-masters shop; edit variable; $ sync; wipe host4",
    "$ deploy db 2 --canary-only; wait 9000; wipe host5",
    "$ deploy db 2 --canary-only; wait 9000; $ sync; wipe host5",
    "power-off host5; wait 9000; edit more; $ apply web --skip-unreachable",
    "with no-masters; cut host4; $ deploy web 2 --skip-unreachable; wait 30000; heal host4",
    "with installed-masters; edit setting; $ deploy web 2; wait 1000; interrupt-command",
};

std::string readyEndpoints(const World& world, const std::string& service) {
  std::vector<std::string> ready;
  for (const Endpoint& one : world.endpoints(service))
    if (one.state == EndpointState::kReady && (service != "db" || world.answering(one) != nullptr))
      ready.push_back(fmt::format("{} {}", one.host, one.version));
  return fmt::format("{}", fmt::join(ready, ", "));
}

int verdict(bool holds, const char* name) {
  std::cout << fmt::format("{}: {}\n", holds ? "ok" : "FAILED", name);
  return holds ? 0 : 1;
}

// No host reports a lost release, so only a survey finds it.
bool isStagedAgain(Stage& stage, const std::string& events) {
  auto& releases = stage.cluster().world.host(5).releases;
  releases.erase({"web", "1"});
  for (const std::string& event : parseSchedule(events + "; wait 30000")) stage.play(event);
  return releases.contains({"web", "1"});
}

int checkStagingSurvey() {
  Stage stage;
  stage.play("wait 60000");
  auto& requests = stage.cluster().master_requests;
  const int failed = verdict(requests["unstaged"] == 3 && requests["offer"] == 0,
                             "a new leader asks each candidate once, and not once per service");
  return failed +
         verdict(isStagedAgain(stage, "power-off host5; wait 5000; boot host5"),
                 "a candidate that returns without a release gets it again") +
         verdict(isStagedAgain(stage, "power-off host5; wait 300; boot host5"),
                 "so does one that is back before it was found to be down");
}

int checkSurveyOfLaterTerm() {
  Stage stage;
  stage.play("wait 30000");
  const std::string first = stage.leader()->name;
  const std::string second = first == "master1" ? "master2" : "master1";
  // Without the registry it loses its lease, and keeps its session to host5.
  for (const char* member : {"host1", "host2"}) stage.play(fmt::format("cut {} {}", member, first));
  stage.play("wait 30000");
  const bool was_replaced = stage.leader()->name == second;
  return verdict(was_replaced && isStagedAgain(stage, "heal host1; heal host2; freeze " + second),
                 "a master that leads again surveys all candidates again");
}

int checkSettingsRepair() {
  const auto has_alerts = [](Masters masters, const std::string& events) {
    Stage stage({}, {masters});
    for (const std::string& event : parseSchedule(events + "; boot host5; wait 30000"))
      stage.play(event);
    return !stage.cluster().world.host(5).settings.hooks.empty();
  };
  return verdict(
             has_alerts(Masters::kInstalled, "power-off host5; edit alerts; $ sync; wait 30000"),
             "the leader gives a returning host the alerts that it has missed") +
         verdict(has_alerts(Masters::kForeground,
                            "edit alerts; $ sync; wait 9000; edit alerts; power-off host5"),
                 "it pushes no settings that no command has put into effect");
}

int checkSurveyPastDamage() {
  Stage stage;
  World& world = stage.cluster().world;
  world.putService("api", "{group: back, count: 1}", "failover: {after: 4s}\n");
  for (const char* event : {"$ deploy api 1", "wait 10000"}) stage.play(event);
  world.registers["secrets/api"] = world.registers.at("desired/api");
  return verdict(isStagedAgain(stage, "restart-master master1; restart-master master2"),
                 "one service's damaged register does not end the survey of the others");
}

// A master reads all services every 30 s, and after each command that it runs.
int checkReadOfAllServices() {
  Stage stage;
  Cluster& cluster = stage.cluster();
  stage.play("wait 15000");
  serve::Master& leader = *stage.leader()->master;
  cluster.fibers.spawn(nullptr, [&] {
    (void)ops::updateEndpoints(leader.registers(), ServiceName("web"),
                               [](auto& all) { all.at(0).state = EndpointState::kUnhealthy; });
  });
  stage.play("wait 100");
  const bool was_wrong = readyEndpoints(cluster.world, "web") == "host4 1";
  cluster.master_reads.clear();
  leader.refresh();
  stage.play("wait 150");
  return verdict(was_wrong && readyEndpoints(cluster.world, "web") == "host3 1, host4 1",
                 "a read of all services corrects an endpoint that no host has reported") +
         verdict(cluster.master_reads["endpoints/front"] == 1,
                 "it reads a service without work only once");
}

int checkDeathDuringObservation() {
  Stage stage;
  World& world = stage.cluster().world;
  world.editFile("services/web.yaml", "observe: 0s", "observe: 60s");
  for (const char* event : {"$ deploy web 2", "wait 5000", "power-off host4", "wait 20000"})
    stage.play(event);
  return verdict(readyEndpoints(world, "web") == "host3 1, host5 1",
                 "a host that dies while another batch is observed fails over at once");
}

}  // namespace

int runRegressions() {
  int failed = checkStagingSurvey() + checkSurveyOfLaterTerm() + checkSurveyPastDamage() +
               checkSettingsRepair() + checkReadOfAllServices() + checkDeathDuringObservation();
  for (const auto& [rule, holds] : checkContacts()) failed += verdict(holds, rule.c_str());
  for (const Regression& one : kRegressions) {
    Stage stage;
    for (const std::string& event : parseSchedule(one.events)) stage.play(event);
    const std::string actual = readyEndpoints(stage.cluster().world, one.service);
    const bool holds = actual == one.expected && stage.cluster().violations.empty() &&
                       !stage.dataChecks().saw_second_copy;
    failed += verdict(holds, one.name);
    if (holds) continue;
    std::cout << fmt::format("  {} is [{}], not [{}]\n  cluster_sim play '{}'\n", one.service,
                             actual, one.expected, one.events);
  }
  for (const char* events : kMustConverge)
    failed += verdict(playSchedule(parseSchedule(events)).violations.empty(), events);
  return failed;
}

}  // namespace cctl::opsim
