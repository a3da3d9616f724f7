#include "sim/cluster/health_rules.h"

#include <iostream>
#include <nlohmann/json.hpp>

#include "sim/cluster/advice.h"
#include "sim/cluster/events.h"
#include "sim/cluster/schedule.h"

namespace cctl::opsim {
namespace {

constexpr Millis kCheckInterval{2'000};
constexpr Millis kSampleEvery{50};

// The service `api`, with one instance on each of host3, host4 and host5 up to its count.
class Api {
 public:
  explicit Api(int count, const std::string& more = "", Masters masters = Masters::kForeground)
      : stage_({}, {masters}) {
    for (int i = 1; i <= 5; ++i)
      world().editFile("cluster.yaml", fmt::format("host{}: {{}}", i),
                       fmt::format("host{}: {{labels: {{rack: {}}}}}", i, i == 4 ? "b" : "a"));
    world().putService("api",
                       !more.contains("failover")
                           ? fmt::format("{{hosts: \"host[3-{}]\"}}", 2 + count)
                           : fmt::format("{{group: back, count: {}, spread: rack}}", count),
                       more);
    world().editFile("services/api.yaml", "{tcp: main}", "{tcp: main, interval: 2s}");
    world().editFile("services/api.yaml", "observe: 0s, ", "");
    play("wait 2500; $ deploy api 1; wait 3000");
  }

  Stage& stage() { return stage_; }
  World& world() { return stage_.cluster().world; }

  // Also notes the extremes of the ready endpoints.
  void play(const std::string& events) {
    for (const std::string& event : parseSchedule(events))
      if (!event.starts_with("wait"))
        stage_.play(event);
      else
        for (Millis left(std::stoi(event.substr(4))); left > Millis(0); left -= kSampleEvery)
          sample();
  }

  // As a client on host1 sees them: "host3 host4".
  std::string ready() {
    std::vector<std::string> hosts;
    for (const Endpoint& one : shown())
      if (one.state == EndpointState::kReady) hosts.push_back(one.host.str());
    return fmt::format("{}", fmt::join(hosts, " "));
  }
  std::vector<Endpoint> shown() {
    const auto& names = world().host(1).names;
    if (!names.contains("api")) return {};
    return parseServiceEndpoints(
               {{"revision", 1U}, {"endpoints", Json::parse(names.at("api").endpoints.text)}})
        .value()
        .endpoints;
  }
  const FakeGeneration& on(int host) {
    return *world().host(host).currentGeneration({"api", host - 3});
  }
  bool hasProblem(const std::string& id) {
    return std::ranges::count(stage_.problems(), id, &serve::ClusterProblem::id) > 0;
  }
  void startCounting() {
    fewest_serving = SIZE_MAX;
    changes = 0;
    last_ = ready();
  }

  size_t fewest_serving = SIZE_MAX;  // ready endpoints whose process answers
  int changes = 0;                   // of ready()
  bool has_dead_endpoint = false;    // was ready for clients while its process was not

 private:
  void sample() {
    stage_.cluster().fibers.wait(kSampleEvery);
    size_t serving = 0;
    for (const Endpoint& one : shown())
      if (one.state == EndpointState::kReady) {
        const bool answers = world().answering(one) != nullptr;
        serving += answers ? 1 : 0;
        has_dead_endpoint |= !answers;
      }
    fewest_serving = std::min(fewest_serving, serving);
    const std::string now = ready();
    changes += std::exchange(last_, now) != now ? 1 : 0;
  }

  Stage stage_;
  std::string last_;
};

using Rules = std::vector<std::pair<const char*, bool>>;

void checkLoneLapse(Rules& rules) {
  Api api(2);
  const int pid = api.on(4).pid;
  api.play(fmt::format("unready host4 api; wait {}", (3 * kCheckInterval + Millis(2'000)).count()));
  rules.emplace_back("a lapsed replica gets no new connection after three intervals and 2 s",
                     api.ready() == "host3");
  rules.emplace_back("a lapse is a problem", api.hasProblem("instance/host4/api/1"));
  api.startCounting();
  api.play("$ sync; wait 3000; $ deploy api 1; wait 3000; restart-master master1; wait 20000");
  rules.emplace_back("no command and no new leader publishes it meanwhile", api.changes == 0);
  api.play("heal host4; wait 4000");
  rules.emplace_back("it returns by itself, without a restart",
                     api.ready() == "host3 host4" && api.on(4).pid == pid);
  api.play("unready host3 api; wait 8000");
  rules.emplace_back("the next replica is withdrawn just as fast", api.ready() == "host4");
  for (int i = 0; i < 3; ++i) api.play("heal host3; wait 2000; unready host3 api; wait 6500");
  api.play("heal host3; wait 4000");
  rules.emplace_back("one that flaps stays withdrawn for longer", api.ready() == "host4");
  api.play("wait 30000");
  rules.emplace_back("but not for good", api.ready() == "host3 host4");
}

void checkCommandsBesideLapse(Rules& rules) {
  Api api(3);
  api.play("unready host5 api; wait 8000");
  rules.emplace_back("a lapsed replica is degraded", api.shown().back().degraded);
  api.play("$ restart api/0; wait 9000");
  rules.emplace_back("a peer's restart is no shared lapse", api.ready() == "host3 host4");
  api.play("power-off host5; wait 9000");
  rules.emplace_back("it is not degraded once its host is down", !api.shown().back().degraded);
}

void checkSharedLapse(Rules& rules) {
  Api api(3);
  api.startCounting();
  // Each length ends the cause at another point between the replicas' checks.
  for (const int length : {4'200, 4'900, 5'600, 6'300, 30'000})
    api.play(fmt::format(
        "unready host3 api; unready host4 api; unready host5 api; wait {}; heal host3; heal host4; "
        "heal host5; wait 65300",
        length));
  rules.emplace_back("a cause that all replicas share withdraws none", api.changes == 0);
  api.play("unready host3 api; wait 8000; unready host4 api; wait 8000");
  rules.emplace_back("once fewer than half pass, all return", api.ready() == "host3 host4 host5");
  api.play("heal host4; wait 55000");
  rules.emplace_back("withdrawals then pause for a minute", api.changes == 2);
  api.play("wait 10000");
  rules.emplace_back("and begin again", api.ready() == "host4 host5");

  Api single(1);
  single.play("unready host3 api; wait 20000");
  rules.emplace_back("a single instance is never withdrawn", single.ready() == "host3");
  Api alone(2, "", Masters::kNone);
  alone.play("unready host4 api; wait 8000; $ sync; wait 3000");
  rules.emplace_back("without a master, a lapse is only reported",
                     alone.ready() == "host3 host4" && alone.hasProblem("instance/host4/api/1"));
}

void checkTurns(Rules& rules) {
  const char* const leaks = "leak host3 api; leak host4 api; leak host5 api";
  const auto restarts = [](Api& api) {
    return fmt::format("{}{}{}", api.on(3).restarts, api.on(4).restarts, api.on(5).restarts);
  };
  Api api(3, "restart: {memory: 1G}\n");
  api.startCounting();
  api.play(std::string(leaks) + "; wait 30000");
  rules.emplace_back("turns never overlap", api.fewest_serving == 2 && restarts(api) == "111");
  rules.emplace_back("clients leave before each restart", !api.has_dead_endpoint);
  api.play("freeze master1; freeze master2; " + std::string(leaks) + "; wait 299000");
  rules.emplace_back("a due restart waits for its turn", restarts(api) == "111");
  api.play("wait 7000");
  rules.emplace_back("it meets its deadline if none comes", restarts(api) == "222");

  Api alone(3, "restart: {memory: 1G}\n", Masters::kNone);
  alone.play(std::string(leaks) + "; wait 500");
  rules.emplace_back("without a master, it does not wait", restarts(alone) == "111");
}

void checkWatch(Rules& rules) {
  const std::vector<std::string> old_version = {"host3 1", "host4 1"};
  Api api(2, "restart: {memory: 1G}\n");
  api.play("leak host3 api; leak host4 api; wait 30000");  // such restarts keep the watch
  for (const auto& [fault, rule] :
       {std::pair{"wait 9000; crash", "a crash within the watch restores the old version"},
        {"wait 9000; leak", "so does a restart that is due"},
        {"wait 7000; unready", "and a lapse that has begun"}}) {
    api.play(fmt::format("$ deploy api 2; {} host3 api; wait 20000", fault));
    rules.emplace_back(rule, api.world().serving("api") == old_version);
  }
  api.play("$ deploy api 2; wait 3000; power-off host4; wait 6500");
  rules.emplace_back("a host that goes down ends the watch",
                     api.stage().cluster().wasLogged("ended: deploy api 2") &&
                         !api.world().keysBelow("lock/").contains("api"));
}

void checkSpread(Rules& rules) {
  Api api(2, "failover: {after: 4s}\n");
  const auto placement = api.world().desired("api").placement;
  for (const char* host : {"host3", "host4", "host5"})
    api.play(fmt::format("$ drain {0}; wait 20000; $ undrain {0} --back; wait 20000", host));
  rules.emplace_back("drain and undrain --back restore the placement",
                     api.world().desired("api").placement == placement &&
                         api.stage().cluster().wasLogged("ended: drain host5"));
  api.play("power-off host4; wait 15000");
  rules.emplace_back("one rack is no problem while the other is down",
                     !api.ready().contains("host4") && !api.hasProblem("crowded//api/"));
  api.play("boot host4; wait 30000");
  rules.emplace_back("it is one once the other is back", api.hasProblem("crowded//api/"));
  rules.emplace_back("the advice resolves it",
                     checkAdvice(api.stage(), 0).empty() && api.ready().contains("host4"));
}

void checkReturn(Rules& rules) {
  Api api(1, "failover: {after: 4s}\n");
  const auto placement = api.world().desired("api").placement;
  const std::string host = placement.at(0);
  api.play(fmt::format("power-off {0}; wait 15000; boot {0}; wait 15000", host));
  const bool has_moved = api.world().desired("api").placement != placement;
  api.play(fmt::format("$ undrain {} --back; wait 20000", host));
  rules.emplace_back("undrain --back returns what has failed over",
                     has_moved && api.world().desired("api").placement == placement);
}

void checkSilence(Rules& rules) {
  Api api(1);
  api.play("power-off host3; wait 9000");
  const bool was_early = api.shown().front().silent;
  api.play("wait 1500");
  rules.emplace_back("the last endpoint of a dead host becomes silent after 10 s, and stays ready",
                     !was_early && api.shown().front().silent && api.ready() == "host3");
  api.play("boot host3; wait 15000");
  rules.emplace_back("that ends when the host returns",
                     !api.shown().front().silent && api.ready() == "host3");
}

}  // namespace

int checkHealthRules() {
  Rules rules;
  for (const auto check : {checkLoneLapse, checkCommandsBesideLapse, checkSharedLapse, checkTurns,
                           checkWatch, checkSpread, checkReturn, checkSilence})
    check(rules);
  for (const auto& [rule, holds] : rules)
    std::cout << fmt::format("{}: {}\n", holds ? "ok" : "FAILED", rule);
  return static_cast<int>(std::ranges::count(rules, false, &Rules::value_type::second));
}

}  // namespace cctl::opsim
