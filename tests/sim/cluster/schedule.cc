#include "sim/cluster/schedule.h"

#include <random>
#include <sstream>

#include "sim/cluster/advice.h"
#include "sim/cluster/oracle.h"

namespace cctl::opsim {
namespace {

constexpr int kEventsPerSchedule = 30;
constexpr Millis kStableFor{60'000};

struct Pattern {
  int weight;
  const char* text;  // each letter in braces is drawn at random
};

constexpr Pattern kPatterns[] = {
    {7, "power-off {h}"},
    {2, "shutdown {h}"},
    {14, "boot {h}"},
    {2, "boot-without-shim {h}"},
    {2, "cut {h}"},
    {2, "cut {h} {m}"},
    {1, "cut-replies {h} {m}"},
    {2, "fill {h}"},
    {1, "freeze {h}"},
    {12, "heal {h}"},
    {1, "kill-shim {h}"},
    {2, "crash {h} {s}"},
    {2, "break {h} {s}"},
    {1, "hang {h} {s}"},
    {1, "freeze {m}"},
    {3, "heal {m}"},
    {1, "restart-master {m}"},
    {3, "kill-command"},
    {3, "interrupt-command"},
    {2, "kill-waiter"},
    {4, "$ deploy web {v} --lock-wait"},
    {2, "$ restart web --lock-wait"},
    {2, "$ deploy {s} {v} --colleague"},
    {2, "$ restart {t} --colleague"},
    {1, "$ migrate {s}/0 {h} --colleague"},
    {1, "$ rollback {s} --colleague"},
    {1, "$ apply --colleague"},
    {2, "$ deploy web {v} --lock-wait --pipeline"},
    {1, "$ deploy web {v}; wait 300; $ deploy web 2 --lock-wait --pipeline"},
    {1, "edit secret; $ deploy web 2; wait 12000; $ deploy web {v} --stale-secrets --runner"},
    {1,
     "edit setting; $ apply web; wait 12000; $ rollback web; wait 12000; $ deploy web {v} "
     "--pipeline"},
    {2, "edit setting; $ deploy web {v} --lock-wait --pipeline --settings"},
    {1,
     "edit setting; $ deploy web 2 --pipeline --settings; wait 12000; $ deploy web 1 --pipeline"},
    {1, "$ restart {t} --branch"},
    {1, "$ deploy front {v} --branch"},
    {1, "$ restart {t} --uncommitted"},
    {1, "$ rollback {s} --uncommitted"},
    {1, "$ migrate {s}/0 {h} --uncommitted"},
    {1, "$ sync --uncommitted"},
    {1, "compare deploy {s} {v}"},
    {1, "compare apply"},
    {1, "compare rollback {s}"},
    {1, "compare migrate db/0 {h}"},
    {1, "edit alerts"},
    {1, "wipe {b}"},
    {9, "edit {e}"},
    {3, "$ deploy {s} {v}{o} --canary-only"},
    {3, "$ apply {s}{o}"},
    {8, "$ deploy {s} {v}{o}"},
    {2, "$ deploy db {v}{o}"},
    {2, "$ deploy db {v}{o} --scaled"},
    {1, "$ deploy db {v}{o} --without-data"},
    {2, "$ migrate db/0 {h}{o}"},
    {1, "$ migrate db/0 {h}{o} --without-data"},
    {1, "$ migrate job/0 {h}{o}"},
    {2, "$ retire db{o}"},
    {1, "$ rollback {s}"},
    {3, "$ stop {t}{o}"},
    {4, "$ start {t}{o}"},
    {2, "$ restart {t}{o}"},
    {1, "$ reload {t}{o}"},
    {1, "$ stop {t} --without-quorum"},
    {1, "$ start {t} --without-quorum"},
    {4, "$ migrate {s}/0 {h}{o}"},
    {2, "$ drain {h}{o}"},
    {2, "$ undrain {h}"},
    {1, "$ retire {s}{o}"},
    {2, "$ apply{o}"},
    {1, "$ sync"},
    {1, "$ failover pause"},
    {2, "$ failover resume"},
};

constexpr Pattern kRestorePatterns[] = {
    {1, "$ data restore db/0{o}"},
    {1, "$ data restore db/0 {h}{o}"},
    {1, "$ data restore db/0; wait 1200; kill-command"},
    {1, "$ data restore db/0 {b}; wait 1200; interrupt-command"},
    {1, "break {b} db; $ data restore db/0 {b}; wait 3000; heal {b}"},
    {1,
     "$ deploy db 2; wait 20000; $ rollback db; wait 9000; $ data restore db/0; wait 20000; $ "
     "deploy db 2; wait 20000"},
    {1, "wipe {b}; boot {b}"},
};

constexpr Pattern kReplicaSetPatterns[] = {
    {1, "switchover"},
    {1, "crash {h} pg"},
    {1, "$ deploy pg {v}{o}; wait 300; switchover"},
    {1, "$ deploy pg {v}{o}; wait 300; power-off {b}"},
    {1, "$ deploy pg 2; wait 300; kill-command"},
    {1, "$ restart pg{o}; wait 100; switchover"},
    {1, "$ stop pg/1{o}"},
    {1, "$ start pg{o}"},
    {1, "$ data restore pg{o}"},
};

constexpr Pattern kHealthPatterns[] = {
    {1, "unready {h} web"},
    {1, "unready {b} web; wait 6000; heal {b}"},
    {1, "unready host3 web; unready host4 web; unready host5 web"},
    {1, "leak {b} web"},
    {1, "leak host3 web; leak host4 web; leak host5 web"},
    {1, "$ deploy web {v}{o}; wait 6000; crash host3 web"},
    {1, "$ drain {h}{o}; wait 9000; $ undrain {h} --back"},
    {1, "$ undrain {h} --back"},
    {1, "$ drain {h}{o}; wait 9000; $ undrain {h}; wait 3000; $ rebalance"},
    {1, "$ rebalance"},
    {1, "$ migrate web/0 {b}; wait 9000; $ migrate web/1 {b}; wait 9000; $ rebalance"},
    {1, "$ migrate job/0 {b}; wait 3000; $ migrate job/1 {b}; wait 3000; $ rebalance"},
    {1, "$ drain {b}; wait 9000; $ undrain {b}; wait 700; $ rebalance; wait 300; kill-command"},
    {1, "$ stop job/1{o}; wait 3000; $ rebalance"},
};

constexpr Pattern kIncidentPatterns[] = {
    {1, "$ scale web 3{o}"},
    {1, "$ scale web 4{o}; wait 300; kill-command"},
    {1, "$ scale web 1{o}"},
    {1, "$ scale web 4{o}; wait 6000; power-off {b}"},
    {1, "$ scale web --reset{o}"},
    {1, "$ drain web/0{o}"},
    {1, "$ drain web/1{o}; wait 3000; crash {b} web"},
    {1, "$ undrain web/0{o}"},
    {1, "$ undrain web/1{o}"},
    {1, "$ deploy web {v}{o}; wait 300; $ rollback web --interrupt --colleague"},
    {1, "$ deploy web 2 --pipeline; wait 1500; $ rollback web --interrupt --colleague"},
    {1, "$ deploy {s} {v}; wait 700; $ rollback {s} --interrupt --colleague"},
};

constexpr Pattern kPagingPatterns[] = {
    {1, "freeze {m}; wait 6000; heal {m}"}, {1, "restart-master {m}"},
    {1, "break {b} web; wait 15000"},       {1, "break host5 db; wait 15000; heal host5"},
    {1, "power-off {b}; wait 35000"},
};

constexpr Pattern kHangPatterns[] = {
    {1, "stall {h}"},
    {1, "stall {b}; wait 20000"},
    {1, "stall {b}; wait 8000; heal {b}; freeze {b}"},
    {1, "freeze {b}; wait 20000"},
    {1, "lock-out {h}"},
    {1, "lock-out {b}; break {b} web; wait 15000"},
    {1, "lock-out host3; lock-out host4; lock-out host5; wait 20000; heal host3"},
    {1, "firewall web; freeze {b}; wait 20000"},
};

class Dice {
 public:
  explicit Dice(uint64_t seed) : random_(seed) {}

  size_t below(size_t limit) { return random_() % limit; }
  const char* oneOf(std::initializer_list<const char*> all) {
    return all.begin()[below(all.size())];
  }

  std::string failureOfReceiver() {
    const char* name = oneOf({"chat", "alertmanager", "pagerduty"});
    const char* how = oneOf({"down", "busy", "broken", "invalid", "mute", "restart"});
    return fmt::format("fail-receiver {} {} {}", name, how, 1'000 + below(120'000));
  }

  std::string event(bool with_shop) {
    if (schedulesHaveReceivers() && below(4) == 0) return failureOfReceiver();
    size_t total = 0;
    for (const Pattern& one : kPatterns) total += static_cast<size_t>(one.weight);
    const Pattern* pattern = kPatterns;
    for (auto left = static_cast<int>(below(total)); left >= pattern->weight; ++pattern)
      left -= pattern->weight;
    if (clusterHasReplicaSet() && below(3) == 0)
      pattern = &kReplicaSetPatterns[below(std::size(kReplicaSetPatterns))];
    else if (webHasHealthRules() && below(3) == 0)
      pattern = &kHealthPatterns[below(std::size(kHealthPatterns))];
    else if (schedulesHaveIncidents() && below(3) == 0)
      pattern = &kIncidentPatterns[below(std::size(kIncidentPatterns))];
    else if (schedulesHaveReceivers() && below(4) == 0)
      pattern = &kPagingPatterns[below(std::size(kPagingPatterns))];
    else if (hostsMayHang() && below(4) == 0)
      pattern = &kHangPatterns[below(std::size(kHangPatterns))];
    else if (databaseHasBackups() && !clusterHasReplicaSet() && below(4) == 0)
      pattern = &kRestorePatterns[below(std::size(kRestorePatterns))];
    const char* host = oneOf({"host1", "host2", "host3", "host4", "host4", "host5", "host5"});
    const char* master = oneOf({"master1", "master2"});
    const char* service = oneOf({"web", "web", "web", "front", "db", "job"});
    const char* target = oneOf({"web", "web/0", "web/1", "front", "front/1", "db", "job"});
    const std::string_view text = pattern->text;
    if (with_shop && below(3) == 0 && !text.starts_with("$ retire") &&
        !text.starts_with("$ migrate")) {
      target = oneOf({"shop-site", "shop-site/0", "shop-worker"});
      service = text.starts_with('$') || text.starts_with("compare")
                    ? "shop"
                    : oneOf({"shop-site", "shop-worker"});
    }
    const char* edit = with_shop && below(3) == 0
                           ? oneOf({"route", "process"})
                           : oneOf({"secret", "secret", "variable", "setting", "more", "fewer"});
    const char* back = oneOf({"host4", "host5"});
    const char* version = oneOf({"1", "2", "2", "3-crash"});
    const char* options = oneOf({"", " --skip-unreachable", " --skip-unreachable",
                                 " --skip-unreachable", "", "", " --outdated"});
    return fmt::format(fmt::runtime(pattern->text), fmt::arg("h", host), fmt::arg("m", master),
                       fmt::arg("s", service), fmt::arg("t", target), fmt::arg("v", version),
                       fmt::arg("o", options), fmt::arg("e", edit), fmt::arg("b", back));
  }

 private:
  std::mt19937_64 random_;
};

Setup setupOf(const std::string& event) {
  const auto has = [&](const char* word) { return event.contains(word); };
  return {has("no-masters")          ? Masters::kNone
          : has("installed-masters") ? Masters::kInstalled
                                     : Masters::kForeground,
          has("shop"), has("history"), has("receivers")};
}

// A follower may be about to push what a retry has just written.
Violations checkLasting(Stage& stage, Expected expected) {
  Violations found = checkConvergedOrReported(stage, expected);
  if (found.empty()) return found;
  stage.cluster().fibers.wait(Millis(3'000));
  const Violations again = checkConvergedOrReported(stage, expected);
  std::erase_if(found, [&](const std::string& one) { return std::ranges::count(again, one) == 0; });
  for (const serve::ClusterProblem& one : stage.problems())
    stage.cluster().log(fmt::format("REPORTED {}: {}", one.id(), one.text));
  return found;
}

Violations checkEnd(Stage& stage, size_t choice) {
  const bool has_masters = !stage.masters().empty();
  if (!has_masters) {
    if (Violations found = checkLasting(stage, Expected::kReport); !found.empty()) return found;
    stage.runToEnd("sync");
  }
  if (Violations found = checkLasting(stage, Expected::kRepair); !found.empty()) return found;
  if (stage.cluster().registry_was_restored) return {};
  if (Violations found = checkAdvice(stage, choice); !found.empty()) return found;
  return checkLasting(stage, has_masters ? Expected::kRepair : Expected::kReport);
}

}  // namespace

// A restored registry excuses most differences, so only one schedule in eight has it.
Schedule randomSchedule(uint64_t seed) {
  Dice dice(seed);
  const bool with_shop = dice.below(2) == 0;
  Schedule schedule = {fmt::format("with{}{}{}",
                                   dice.oneOf({"", " installed-masters", " no-masters"}),
                                   with_shop ? " shop" : "", seed % 3 == 0 ? " history" : "")};
  if (schedulesHaveReceivers())
    schedule = {with_shop ? "with installed-masters shop receivers" : "with receivers"};
  const size_t backup_at = dice.below(kEventsPerSchedule * 8);
  const size_t restore_at = backup_at + 1 + dice.below(kEventsPerSchedule / 2);
  for (size_t i = 0; i < kEventsPerSchedule; ++i) {
    schedule.append_range(parseSchedule(i == backup_at    ? "back-up-registry"
                                        : i == restore_at ? "restore-registry"
                                                          : dice.event(with_shop)));
    schedule.push_back(std::string("wait ") +
                       dice.oneOf({"30", "300", "700", "1500", "3000", "6000", "12000"}));
  }
  return schedule;
}

Schedule parseSchedule(const std::string& text) {
  Schedule schedule;
  std::istringstream stream(text);
  for (std::string event; std::getline(stream >> std::ws, event, ';');) schedule.push_back(event);
  return schedule;
}

Played playSchedule(const Schedule& schedule, const Mutant& mutant) {
  const bool has_setup = !schedule.empty() && schedule.front().starts_with("with");
  Stage stage(mutant, has_setup ? setupOf(schedule.front()) : Setup());
  Cluster& cluster = stage.cluster();
  for (size_t i = has_setup ? 1 : 0; i < schedule.size(); ++i) stage.play(schedule[i]);
  stage.stabilize();
  cluster.log("stable from now on");
  stage.settle(kStableFor);
  const auto check_receivers = [&] {
    if (cluster.setup.with_receivers)
      cluster.violations.append_range(cluster.receivers.checkAgreement());
  };
  check_receivers();
  Violations found = checkEnd(stage, static_cast<size_t>(cluster.world.commands));
  check_receivers();  // the advice has ended the outages
  found.insert(found.end(), cluster.violations.begin(), cluster.violations.end());
  return {std::move(found), cluster.trace};
}

std::string kindOf(const std::string& violation) {
  return violation.substr(0, violation.find(':'));
}

Schedule shrink(Schedule schedule, const std::string& violation) {
  const auto still_fails = [kind = kindOf(violation)](const Schedule& shorter) {
    const Violations found = playSchedule(shorter).violations;
    return std::any_of(found.begin(), found.end(),
                       [&](const auto& one) { return kindOf(one) == kind; });
  };
  for (const ptrdiff_t chunk : {16, 8, 4, 2, 1, 1})
    for (ptrdiff_t at = std::ssize(schedule) - chunk; at >= 0; at -= chunk) {
      Schedule shorter = schedule;
      shorter.erase(shorter.begin() + at, shorter.begin() + at + chunk);
      if (still_fails(shorter)) schedule = std::move(shorter);
    }
  return schedule;
}

}  // namespace cctl::opsim
