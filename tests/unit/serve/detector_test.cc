// The failure detector in a simulated network: pings, witnesses and dials, on simulated time.
#include "serve/decide/detector.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <random>

#include "serve/core/login_pause.h"

namespace cctl::serve {
namespace {

enum class HostFault { kNone, kPowerOff, kShimDead, kSshdDead, kCutFromMaster };

class DetectorWorld {
 public:
  explicit DetectorWorld(int count, uint64_t seed = 1) : random_(seed) {
    for (int i = 1; i <= count; ++i) hosts_.push_back(host(i));
    detector.configure(hosts_, Millis(3'000), now);
  }

  static HostName host(int number) { return HostName("host" + std::to_string(number)); }
  HostState state(int number) const { return detector.state(host(number)); }
  bool wasEver(int number, HostState wanted) const {
    return std::any_of(verdicts.begin(), verdicts.end(), [&](const HostVerdict& verdict) {
      return verdict.host == host(number) && verdict.state == wanted;
    });
  }

  void run(Millis duration) {
    for (const Millis end = now + duration; now < end;) tick();
  }

  // How long it takes until the host has this state; at most a minute.
  Millis until(int number, HostState wanted) {
    const Millis begun = now;
    while (state(number) != wanted && now - begun < Millis(60'000)) tick();
    return now - begun;
  }

  Detector detector;
  Millis now{1'000'000};
  std::map<HostName, HostFault> faults;
  std::vector<HostVerdict> verdicts;
  std::map<std::pair<HostName, HostName>, std::vector<Millis>> probed_at;  // by suspect and witness
  bool hosts_reach_each_other = true;
  protocol::WitnessResult blocked_result = protocol::WitnessResult::kSilent;
  double loss = 0;              // of a round trip
  size_t banners_per_tick = 0;  // of all hosts together, if they share CPUs

 private:
  bool isLost() { return std::bernoulli_distribution(loss)(random_); }

  protocol::WitnessResult probe(const HostName& suspect) {
    using protocol::WitnessResult;
    if (!hosts_reach_each_other) return blocked_result;
    if (faults[suspect] == HostFault::kPowerOff || isLost()) return WitnessResult::kSilent;
    return faults[suspect] == HostFault::kSshdDead ? WitnessResult::kRefused
                                                   : WitnessResult::kBanner;
  }

  // An sshd also does the work for a probe that has timed out.
  void sendQueuedBanners() {
    for (size_t i = 0; i < banners_per_tick && !queued_.empty(); ++i) {
      const bool is_late = now - queued_.front().sent >= detector.probeTimeout();
      using protocol::WitnessResult;
      detector.onProbe(queued_.front(), is_late ? WitnessResult::kSilent : WitnessResult::kBanner,
                       now);
      queued_.pop_front();
    }
  }

  void tick() {
    now += Millis(50);
    if (now % detector.pingInterval() == Millis(0)) {
      for (const HostName& name : hosts_) {
        if (faults[name] == HostFault::kNone && !isLost()) detector.onHeard(name, now);
        if (faults[name] == HostFault::kShimDead)
          detector.onContact(name, Contact::kNoShim, "no shim", now);
      }
    }
    while (!timeouts_.empty() && now - timeouts_.front().sent >= detector.probeTimeout()) {
      detector.onProbe(timeouts_.front(), protocol::WitnessResult::kSilent, now);
      timeouts_.pop_front();
    }
    sendQueuedBanners();
    const DetectorActions actions = detector.tick(now);
    verdicts.insert(verdicts.end(), actions.verdicts.begin(), actions.verdicts.end());
    for (const WitnessProbe& one : actions.probes) {
      probed_at[{one.suspect, one.witness}].push_back(now);
      if (faults[one.witness] != HostFault::kNone) continue;
      if (const auto result = probe(one.suspect); result == protocol::WitnessResult::kSilent)
        timeouts_.push_back(one);
      else if (banners_per_tick > 0 && result == protocol::WitnessResult::kBanner)
        queued_.push_back(one);
      else
        detector.onProbe(one, result, now);
    }
  }

  std::vector<HostName> hosts_;
  std::deque<WitnessProbe> timeouts_;
  std::deque<WitnessProbe> queued_;
  std::mt19937_64 random_;
};

DetectorWorld healthyHosts(int count = 5) {
  DetectorWorld world(count);
  world.run(Millis(5'000));
  REQUIRE(world.state(1) == HostState::kUp);
  return world;
}

TEST_CASE("detector: witnesses that failed at the start are tried again") {
  for (const int count : {2, 4, 20}) {
    CAPTURE(count);
    DetectorWorld world(count);
    world.hosts_reach_each_other = false;
    world.run(Millis(8'000));
    world.hosts_reach_each_other = true;
    world.run(Millis(45'000));
    world.faults[DetectorWorld::host(2)] = HostFault::kPowerOff;
    CHECK(world.until(2, HostState::kDown) <= Millis(3'000));
  }
}

void checkLastRackIsDownIn(DetectorWorld& world, int count, Millis limit) {
  for (int number = count - 19; number <= count; ++number)
    world.faults[DetectorWorld::host(number)] = HostFault::kPowerOff;
  world.run(limit);
  for (int number = 1; number <= count; ++number)
    CHECK(world.wasEver(number, HostState::kDown) == (number > count - 20));
}

TEST_CASE("detector: the search for witnesses does not overload hosts that share CPUs") {
  DetectorWorld world(200);
  world.banners_per_tick = 2;
  world.run(Millis(20'000));
  checkLastRackIsDownIn(world, 200, Millis(3'000));
}

TEST_CASE("detector: every host gets one witness before any gets a second") {
  DetectorWorld world(200);
  world.banners_per_tick = 2;
  while (world.probed_at.size() < 200) world.run(Millis(50));
  std::set<HostName> probed;
  for (const auto& entry : world.probed_at) probed.insert(entry.first.first);
  CHECK(probed.size() == 200);
}

TEST_CASE("detector: a large fleet that answers promptly has its witnesses within two seconds") {
  DetectorWorld world(1'000);
  world.run(Millis(2'000));
  CHECK(world.probed_at.size() == 1'000 * Detector::kWitnesses);
}

TEST_CASE("detector: no witness probes a healthy host five times in ten minutes") {
  for (const int count : {2, 3, 4, 5, 6, 9}) {
    CAPTURE(count);
    DetectorWorld world(count);
    world.hosts_reach_each_other = false;
    world.run(std::chrono::minutes(21));
    CHECK(world.probed_at.size() == static_cast<size_t>(count * (count - 1)));
    for (const auto& entry : world.probed_at) {
      const std::vector<Millis>& times = entry.second;
      CHECK(times.back() > world.now - std::chrono::minutes(10));
      for (size_t i = 4; i < times.size(); ++i)
        CHECK(times[i] - times[i - 4] > std::chrono::minutes(10));
    }
  }
}

TEST_CASE("detector: the pause after refused logins does not count as silence") {
  DetectorWorld world = healthyHosts(3);
  world.faults[DetectorWorld::host(2)] = HostFault::kCutFromMaster;
  world.hosts_reach_each_other = false;
  for (const Millis pause : {Millis(50), kLoginPause, kLoginPause, kLoginPause}) {
    world.detector.onContact(DetectorWorld::host(2), Contact::kLoginFailed, "denied", world.now);
    world.run(pause);
  }
  CHECK(world.state(2) == HostState::kCutOff);
  CHECK_FALSE(world.wasEver(2, HostState::kDown));
  CHECK(world.until(2, HostState::kDown) <= Millis(4'000));
}

TEST_CASE(
    "detector: a host without power is down 3 s after its last heartbeat, and up when it returns") {
  DetectorWorld world = healthyHosts();
  world.faults[DetectorWorld::host(3)] = HostFault::kPowerOff;
  CHECK(world.until(3, HostState::kDown) == Millis(3'000));
  CHECK(world.verdicts.back().reason.contains("could not reach it over SSH"));
  world.faults.clear();
  CHECK(world.until(3, HostState::kUp) <= Millis(500));
}

TEST_CASE(
    "detector: a pause of 2 s is survived at every phase of the pings, in small and large fleets") {
  for (const int count : {5, 201}) {
    DetectorWorld world = healthyHosts(count);
    for (int phase = 0; phase < 4; ++phase) {
      world.faults[DetectorWorld::host(2)] = HostFault::kPowerOff;
      world.run(Millis(2'000));
      world.faults.clear();
      world.detector.onHeard(DetectorWorld::host(2), world.now);  // the queued pings
      world.run(Millis(1'300));
    }
    CHECK(world.wasEver(2, HostState::kSuspect));
    CHECK_FALSE(world.wasEver(2, HostState::kDown));
  }
}

TEST_CASE("detector: a host that anybody reaches is not down, and the verdict names the case") {
  const std::map<HostFault, HostState> cases = {{HostFault::kShimDead, HostState::kShimDown},
                                                {HostFault::kSshdDead, HostState::kSshdDown},
                                                {HostFault::kCutFromMaster, HostState::kCutOff}};
  for (const auto& one : cases) {
    DetectorWorld world = healthyHosts();
    world.faults[DetectorWorld::host(1)] = one.first;
    world.run(Millis(60'000));
    CHECK(world.state(1) == one.second);
    CHECK_FALSE(world.wasEver(1, HostState::kDown));
    world.faults[DetectorWorld::host(1)] = HostFault::kPowerOff;
    CHECK(world.until(1, HostState::kDown) <= Millis(6'100));
  }
}

TEST_CASE(
    "detector: witnesses that never reached the host count for nothing, and the wait triples") {
  for (const auto blocked : {protocol::WitnessResult::kSilent, protocol::WitnessResult::kRefused}) {
    DetectorWorld world(5);
    world.hosts_reach_each_other = false;
    world.blocked_result = blocked;
    world.run(Millis(5'000));
    world.faults[DetectorWorld::host(4)] = HostFault::kPowerOff;
    CHECK(world.until(4, HostState::kDown) == Millis(9'000));
  }
}

TEST_CASE("detector: a master whose loop ran late discards its timers") {
  DetectorWorld world = healthyHosts();
  world.faults[DetectorWorld::host(1)] = HostFault::kPowerOff;
  world.run(Millis(2'900));
  world.now += Millis(20'000);
  world.faults.clear();
  CHECK(Detector(world.detector).tick(world.now).stalled == Millis(20'000));
  world.run(Millis(5'000));
  CHECK(Detector(world.detector).tick(world.now).stalled == Millis(0));
  for (int number = 1; number <= 5; ++number) {
    CHECK_FALSE(world.wasEver(number, HostState::kDown));
    CHECK(world.state(number) == HostState::kUp);
  }
}

TEST_CASE("detector: verdicts of a master that was cut off from everything end with a restart") {
  DetectorWorld world = healthyHosts(3);
  for (int number = 1; number <= 3; ++number)
    world.faults[DetectorWorld::host(number)] = HostFault::kCutFromMaster;
  CHECK(world.until(1, HostState::kDown) == Millis(9'000));
  world.detector.restart(world.now);
  world.run(Millis(50));
  CHECK(world.state(1) == HostState::kSuspect);
}

TEST_CASE("detector: ten minutes with one round trip in ten lost declare no host down") {
  for (uint64_t seed = 1; seed <= 2; ++seed) {
    DetectorWorld world(5, seed);
    world.loss = 0.1;
    world.run(Millis(600'000));
    for (int number = 1; number <= 5; ++number)
      CHECK_FALSE(world.wasEver(number, HostState::kDown));
  }
}

}  // namespace
}  // namespace cctl::serve
