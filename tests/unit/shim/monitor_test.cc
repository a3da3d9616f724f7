#include <unistd.h>

#include "shim/monitor/instance_tracker.h"
#include "shim/monitor/usage_sampler.h"
#include "support.h"

namespace cctl::shim {
namespace {

protocol::InstanceStatus readyStatus(const std::string& service) {
  protocol::InstanceStatus status;
  status.service = service;
  status.generation = 1;
  status.state = protocol::InstanceState::kReady;
  return status;
}

UsageSampler::MainProcess processOf(int pid) {
  return {{"a", 0}, pid, [pid] { return std::vector{pid}; }};
}

TEST_CASE("monitor: the tracker reports only differences") {
  InstanceTracker tracker;
  CHECK(tracker.update({readyStatus("a"), readyStatus("b")}).changed.size() == 2);
  const InstanceChanges changes = tracker.update({readyStatus("b")});
  CHECK(changes.changed.empty());
  CHECK(changes.removed == std::vector<protocol::GenerationRef>{{"a", 0, 1}});
  CHECK(tracker.update({readyStatus("b")}).removed.empty());
}

TEST_CASE("monitor: a restart between two updates shows as not ready") {
  InstanceTracker tracker;
  protocol::InstanceStatus status = readyStatus("a");
  tracker.update({status});
  status.status_text = "busy";
  CHECK(tracker.update({status}).restarted.empty());
  status.restarts = 1;
  const InstanceChanges changes = tracker.update({status});
  REQUIRE(changes.restarted.size() == 1);
  CHECK(changes.restarted[0].state == protocol::InstanceState::kStarting);
  CHECK(changes.changed.at(0).state == protocol::InstanceState::kReady);
}

TEST_CASE("monitor: idle, iowait and guest ticks are not counted as busy") {
  const CpuTicks ticks = parseCpuTicks("cpu  1 2 4 100 200 8 16 32 1000 2000\ncpu0 7 7 7 7\n");
  CHECK(ticks.busy == 63);
  CHECK(ticks.total == 363);
  CHECK(parseCpuTicks("").total == 0);
}

TEST_CASE("monitor: the sampler keeps one hour, and samples only while it records") {
  ManualClock clock;
  EventLoop loop(clock);
  int samples = 0;
  UsageSampler sampler(
      loop, "/", [] { return std::vector<UsageSampler::MainProcess>{processOf(::getpid())}; },
      [&](const protocol::HostSample&) { ++samples; });
  const auto pass = [&](int intervals) {
    loop.turn(Millis(0));
    for (int i = 0; i < intervals; ++i) {
      clock.advance(UsageSampler::kInterval);
      loop.turn(Millis(0));
    }
  };
  sampler.setRecording(true);
  pass(250);
  CHECK(samples == 250);
  const protocol::UsageReply hour = sampler.report({"a", 0, true});
  CHECK(hour.host.size() == 240);
  REQUIRE(hour.instances.size() == 1);
  CHECK(hour.instances[0].points.size() == 240);
  CHECK(hour.instances[0].points.front().memory > 0);
  CHECK(hour.instances[0].points.front().at == hour.host.front().at);
  CHECK(sampler.report({"", std::nullopt, true}).instances.at(0).points.size() == 1);
  CHECK(sampler.report({"a", 0, false}).host.size() == 1);
  const auto decoded = protocol::decodeReply<protocol::UsageReply>(protocol::encodeReply(hour));
  REQUIRE(decoded);
  CHECK(protocol::encodeReply(*decoded) == protocol::encodeReply(hour));

  sampler.setRecording(false);
  pass(241);
  CHECK(samples == 250);
  CHECK(sampler.report({"a", 0, true}).host.size() == 1);
}

TEST_CASE("monitor: a sum keeps what a vanished or recreated counter contributed") {
  RisingSum<std::string> sum;
  CHECK(sum.update({{"eth0", 10}, {"veth", 500}}) == 510);
  CHECK(sum.update({{"eth0", 15}}) == 515);
  CHECK(sum.update({{"eth0", 2}, {"veth", 7}}) == 522);
  CHECK(sum.update({{"eth0", 3}, {"veth", 7}}) == 523);
}

TEST_CASE("monitor: an instance's counters do not fall when one of its processes goes") {
  ManualClock clock;
  EventLoop loop(clock);
  while (std::clock() < CLOCKS_PER_SEC / 10) continue;
  constexpr int kNoProcess = 1 << 30;
  std::vector<UsageSampler::MainProcess> running{processOf(::getpid()), processOf(kNoProcess)};
  UsageSampler sampler(loop, "/", [&] { return running; }, [](const protocol::HostSample&) {});
  sampler.setRecording(true);
  loop.turn(Millis(0));
  const auto sample = [&] {
    clock.advance(UsageSampler::kInterval);
    loop.turn(Millis(0));
    return sampler.report({"a", 0, false}).instances.at(0).cpu_total;
  };
  const Millis before = sample();
  CHECK(before > Millis(0));
  running.erase(running.begin());
  CHECK(sample() == before);
}

TEST_CASE("monitor: an instance that no longer runs keeps its usage history") {
  ManualClock clock;
  EventLoop loop(clock);
  std::vector<UsageSampler::MainProcess> running{processOf(::getpid())};
  UsageSampler sampler(loop, "/", [&] { return running; }, [](const protocol::HostSample&) {});
  sampler.setRecording(true);
  loop.turn(Millis(0));
  for (int interval = 0; interval < 5; ++interval) {
    if (interval == 3) running.clear();
    clock.advance(UsageSampler::kInterval);
    loop.turn(Millis(0));
  }
  const protocol::UsageReply reply = sampler.report({"a", 0, true});
  REQUIRE(reply.instances.size() == 1);
  CHECK(reply.instances[0].processes == 0);
  CHECK(reply.instances[0].points.size() == 3);
  CHECK(sampler.report({"a", 0, false}).instances.empty());
  CHECK(sampler.report({"a", 1, true}).instances.empty());
}

}  // namespace
}  // namespace cctl::shim
