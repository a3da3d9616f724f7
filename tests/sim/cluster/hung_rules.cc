#include "sim/cluster/hung_rules.h"

#include <iostream>

#include "sim/cluster/events.h"
#include "sim/cluster/schedule.h"

namespace cctl::opsim {
namespace {

using HungRules = std::vector<std::pair<const char*, bool>>;

// The service `api`, at the default timers. It starts on the first hosts of host3 to host5.
class WitnessedApi {
 public:
  explicit WitnessedApi(int count = 2, const std::string& more = "failover: true\n",
                        const std::string& check = "{http: \"main:/\"}") {
    World& world = cluster().world;
    world.putService("api", fmt::format("{{group: back, count: {}}}", count), more);
    world.editFile("services/api.yaml", "{tcp: main}", check);
    play("wait 2500; $ deploy api 1; wait 8000");
    first_ = ready();
    victim_ = world.desired("api").placement.at(count - 1);
  }

  Cluster& cluster() { return stage_.cluster(); }
  // In the events, {0} is the host of the last instance.
  void play(const std::string& events) {
    for (const std::string& event : parseSchedule(fmt::format(fmt::runtime(events), victim_)))
      stage_.play(event);
  }
  std::set<std::string> ready() {
    std::set<std::string> hosts;
    for (const Endpoint& one : cluster().world.endpoints("api"))
      if (one.state == EndpointState::kReady) hosts.insert(one.host.str());
    return hosts;
  }
  bool isWithdrawn() { return !ready().contains(victim_); }
  bool isReplaced() { return isWithdrawn() && ready().size() == first_.size(); }
  bool isUntouched() {
    return ready() == first_ && !cluster().wasLogged("api/1: published as unhealthy") &&
           cluster().violations.empty();
  }
  bool notes(const std::string& text) {
    for (const serve::ClusterProblem& problem : stage_.problems())
      for (const std::string& note : problem.notes)
        if (note.starts_with("api/") && note.contains(text)) return true;
    return false;
  }
  bool hasOldCopy() {
    const FakeGeneration* old = cluster().world.hosts.at(victim_).currentGeneration({"api", 1});
    return old != nullptr && old->up;
  }

 private:
  Stage stage_;
  std::set<std::string> first_;
  std::string victim_;
};

void checkStall(HungRules& rules) {
  WitnessedApi api;
  rules.emplace_back("a healthy fleet sends no probe",
                     !api.cluster().master_requests.contains("probe-endpoint"));
  api.play("stall {0}; wait 8500");
  rules.emplace_back("clients leave a stalled host within 10 s", api.isWithdrawn());
  rules.emplace_back("its problem says what the witnesses saw", api.notes("no answer in time"));
  api.play("wait 9000");
  rules.emplace_back("its instance is replaced within 20 s", api.isReplaced());
  api.play("heal {0}; wait 20000");
  rules.emplace_back("the old copy is removed when the shim returns",
                     api.isReplaced() && !api.hasOldCopy());

  WitnessedApi single(1);
  single.play("stall {0}; wait 12000");
  rules.emplace_back("the last endpoint stays", !single.isWithdrawn());
  single.play("wait 6000");
  rules.emplace_back("until it is replaced", single.isReplaced());
}

void checkRecovery(HungRules& rules) {
  WitnessedApi api(2, "");
  api.play("stall {0}; wait 30000");
  rules.emplace_back("without `failover`, it is only withdrawn",
                     api.isWithdrawn() && !api.isReplaced());
  api.play("restart-master master1; wait 20000");
  rules.emplace_back("a new leader keeps it withdrawn", api.isWithdrawn());
  api.play("heal {0}; freeze {0}; wait 5000");
  rules.emplace_back("it returns once it answers, even without its shim", !api.isWithdrawn());
}

void checkWorkingInstances(HungRules& rules) {
  WitnessedApi api;
  api.play("freeze {0}; wait 40000");
  rules.emplace_back("an instance that works stays, although its shim hangs",
                     api.isUntouched() && api.notes("it answers a witness"));
  api.play("firewall api; wait 40000");
  rules.emplace_back("so does one behind a firewall", api.isUntouched() && api.notes("firewall"));

  WitnessedApi locked;
  locked.play(
      "lock-out host1; lock-out host2; lock-out host3; lock-out host4; lock-out host5; wait 60000");
  rules.emplace_back("a master that is locked out everywhere changes nothing",
                     locked.isUntouched());

  WitnessedApi plain(2, "failover: true\n", "{tcp: main}");
  plain.play("stall {0}; wait 40000");
  rules.emplace_back("a stalled process passes a TCP check", plain.isUntouched());
}

void checkDeadPort(HungRules& rules) {
  WitnessedApi api;
  api.play("$ failover pause; wait 2000; lock-out {0}; wait 500; break {0} api; wait 30000");
  rules.emplace_back("a closed port counts if the witness reaches a replica",
                     api.isWithdrawn() && api.notes("could not connect"));
  rules.emplace_back("a pause holds its failover back", !api.isReplaced());
  api.play("$ failover resume; wait 5000");
  rules.emplace_back("until it ends", api.isReplaced());
}

void checkBrakeOfUnheard(HungRules& rules) {
  WitnessedApi api;
  api.play("stall host4; stall host5; lock-out host1; wait 40000");
  rules.emplace_back("the brake counts every unheard host",
                     !api.cluster().wasLogged("failed over") && api.notes("too many hosts"));
}

}  // namespace

int checkHungRules() {
  HungRules rules;
  for (const auto check :
       {checkStall, checkRecovery, checkWorkingInstances, checkDeadPort, checkBrakeOfUnheard})
    check(rules);
  for (const auto& [rule, holds] : rules)
    std::cout << fmt::format("{}: {}\n", holds ? "ok" : "FAILED", rule);
  return static_cast<int>(std::ranges::count(rules, false, &HungRules::value_type::second));
}

}  // namespace cctl::opsim
