#include "sim/cluster/mutants.h"

#include <iostream>
#include <nlohmann/json.hpp>

#include "sim/cluster/schedule.h"

namespace cctl::opsim {
namespace {

struct MutantTrial {
  const char* mechanism;
  Mutant without;
  const char* events;
};

Mutant withoutField(const char* key, const char* field) {
  return {.sabotage = [=](World& world) {
    Json value = Json::parse(world.registers.at(key).value.text);
    if (value.erase(field) > 0) world.registers.at(key).value.text = dumpJson(value);
  }};
}

Mutant withEachHost(void (*change)(FakeHost&)) {
  return {.sabotage = [=](World& world) {
    for (auto& [name, host] : world.hosts) change(host);
  }};
}

std::vector<MutantTrial> commandMutants() {
  return {
      {"record the target", withoutField("desired/web", "targets"),
       "edit secret; $ deploy web 2 --canary-only; wait 8000; power-off host3; wait 20000"},
      {"commit an application as one",
       {.splits_applications = true},
       "with shop; break host4 shop-worker; $ deploy shop 2; wait 20000; heal host4"},
      {"check for crashes before the commit",
       withEachHost([](FakeHost& host) { host.hides_restarts = true; }),
       "$ deploy front 2; wait 1800; crash host1 front"},
      {"recognize the data", withEachHost([](FakeHost& host) { host.noted.insert({"db", 0}); }),
       "$ migrate db/0 host4; wait 9000; wipe host4; boot host4; wait 9000; $ apply db"},
      {"remember superseded files",
       {.sabotage = [](World& world) { world.registers.erase("superseded"); }},
       "with installed-masters; edit variable; $ deploy web 2; wait 9000; $ restart db "
       "--colleague"},
      {"queue for a lock",
       {.sabotage = [](World& world) { world.registers.erase("queue/web"); }},
       "$ deploy web 2; wait 300; $ restart web --lock-wait; wait 200; $ restart web --lock-wait; "
       "wait 200; $ restart web --lock-wait; wait 200; $ restart web --lock-wait"},
      {"check all services before the first change",
       {.splits_apply = true},
       "$ migrate db/0 host4; wait 9000; wipe host4; boot host4; edit setting; wait 20000; compare "
       "apply"},
      {"plan hooks as work",
       {.apply_forgets_hooks = true},
       "with shop; compare deploy shop 2; $ sync; wait 5000; compare deploy shop 2"},
      {"keep uncommitted settings from hosts",
       {.hides_uncommitted = true},
       "$ restart db --uncommitted"},
      {"keep uncommitted variables from hosts",
       {.hides_uncommitted = true},
       "$ deploy web 2; wait 20000; $ rollback web --uncommitted"},
      {"recognize a revert",
       {.hides_ancestors = true},
       "edit alerts; $ restart db; wait 9000; edit alerts; $ restart db"},
      {"send only a command's own services",
       {.sends_everything = true},
       "with installed-masters; $ restart db --branch; wait 9000; $ deploy web 2 --pipeline"},
      {"resolve again under the lock",
       {.keeps_first_inventory = true},
       "with installed-masters; edit variable; $ deploy web 1; wait 300; $ deploy "
       "web 2 --lock-wait --pipeline"},
      {"keep a rotated secret",
       {.sabotage = [](World& world) { world.registers.erase("superseded/web"); }},
       "edit secret; $ deploy web 1; wait 20000; $ deploy web 2 --stale-secrets"},
      {"keep a rollback", withoutField("desired/web", "settings"),
       "with installed-masters; edit setting; $ apply web; wait 20000; $ rollback web; wait 20000; "
       "$ deploy web 2 --pipeline; wait 20000; $ deploy web 1 --pipeline"},
      {"keep a retire",
       {.sabotage =
            [](World& world) {
              if (world.desired("web").version.empty()) world.registers.erase("retired/web");
            }},
       "with installed-masters; $ retire web; wait 20000; $ deploy web 2 --pipeline"},
      {"pass a route on", withoutField("ingress", "passing"),
       "with shop; edit route; $ deploy shop 1; wait 9000; $ deploy web 1"},
  };
}

// Random schedules need some of these repairs only once in hundreds of runs.
std::vector<MutantTrial> repairMutants() {
  using ops::Wrong;
  return {
      {"remove orphans", {{Wrong::kOrphan}}, "power-off host4; wait 20000; boot host4"},
      {"stop what an operator stopped",
       {{Wrong::kRunsStopped}},
       "cut host5; wait 4000; $ stop db --skip-unreachable; wait 20000; heal host5"},
      {"record stops and starts",
       {{Wrong::kUnrecordedStop, Wrong::kUnrecordedStart}},
       "$ stop front/1 --without-quorum"},
      {"start missing instances",
       {{Wrong::kMissing}},
       "$ retire front; wait 5000; power-off host4; wait 4000; $ deploy front 1 "
       "--skip-unreachable; wait 20000; boot host4"},
      {"replace outdated instances",
       {{Wrong::kOutdated}},
       "power-off host4; wait 4000; $ deploy front 2 --skip-unreachable; wait 20000; boot host4"},
      {"publish health", {{Wrong::kHealth}}, "power-off host4"},
      {"publish ready instances",
       {{Wrong::kUnpublished}},
       "$ restart front; wait 700; kill-command"},
      {"fail over", {{Wrong::kLost}}, "power-off host4"},
      {"move what a shim gave up on",
       {{Wrong::kGivenUp}},
       "break host4 web; crash host4 web; wait 120000"},
      {"stage on candidates",
       {{Wrong::kUnstaged}},
       "power-off host5; wait 4000; $ deploy web 2 --skip-unreachable; wait 20000; boot host5"},
      {"reconfigure dependent services",
       {{Wrong::kStaleRendering}},
       "power-off host1; wait 4000; $ deploy web 2 --skip-unreachable; wait 20000; boot host1"},
      {"send a refused alert again",
       {.ignores_refused_alerts = true},
       "with receivers; fail-receiver pagerduty down 900000; power-off host5; wait 60000; "
       "restart-master master1"},
      {"page for an outage", {.pages_as_warnings = true}, "with receivers; power-off host5"},
      {"push endpoints", {{}, true}, "power-off host4"},
      {"recover",
       {{Wrong::kStaleLock, Wrong::kInterrupted, Wrong::kNotStarted, Wrong::kUnrecordedMove}},
       "$ restart db; wait 30; kill-command"},
  };
}

// The same schedule must pass with the mechanism.
int countUncaught(const std::vector<MutantTrial>& trials) {
  int missed = 0;
  for (const auto& [mechanism, mutant, events] : trials) {
    const Violations found = playSchedule(parseSchedule(events), mutant).violations;
    const bool is_caught = !found.empty() && playSchedule(parseSchedule(events)).violations.empty();
    std::cout << fmt::format("{}: {}\n", mechanism, is_caught ? found.front() : "NOT CAUGHT")
              << std::flush;
    missed += is_caught ? 0 : 1;
  }
  return missed;
}

}  // namespace

int catchCommandMutants() { return countUncaught(commandMutants()); }

int catchRepairMutants() { return countUncaught(repairMutants()); }

}  // namespace cctl::opsim
