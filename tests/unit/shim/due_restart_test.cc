#include "shim/decide/due_restart.h"

#include <doctest/doctest.h>

#include "protocol/generation_spec.h"

namespace cctl::shim {
namespace {

// Instance 0 of three is due.
struct LeakingReplica {
  LeakingReplica() {
    for (int index = 0; index < 3; ++index)
      situation.endpoints.push_back(
          {{ServiceName("web"), index}, HostName("host1"), "192.0.2.1", {}, Version("1")});
  }
  bool restartsAfter(int seconds) {
    situation.now += std::chrono::seconds(seconds);
    return due.mustRestart(spec, "host1", situation);
  }
  void publish(size_t index, EndpointState state) { situation.endpoints[index].state = state; }

  protocol::GenerationSpec spec;
  TurnSituation situation;
  DueRestart due;
};

TEST_CASE_FIXTURE(LeakingReplica, "due restart: it waits only for a reason") {
  CHECK_FALSE(restartsAfter(0));
  SUBCASE("no master gives turns") { situation.endpoints.clear(); }
  SUBCASE("it has no peers") { situation.endpoints.resize(1); }
  SUBCASE("another generation is published") { situation.endpoints[0].ports["main"] = 1; }
  SUBCASE("the host is short of memory") { situation.is_host_short_of_memory = true; }
  SUBCASE("it is near its limit") {
    spec.limit_memory = 1'000;
    situation.resident = 899;
    CHECK_FALSE(restartsAfter(0));
    situation.resident = 900;
  }
  SUBCASE("it is stateful, and withdrawn") {
    spec.stateful = true;
    publish(0, EndpointState::kUnhealthy);
  }
  CHECK(restartsAfter(0));
}

TEST_CASE_FIXTURE(LeakingReplica, "due restart: its turn outlasts being published again") {
  publish(0, EndpointState::kUnhealthy);
  CHECK_FALSE(restartsAfter(0));
  publish(0, EndpointState::kReady);
  CHECK_FALSE(restartsAfter(4));
  CHECK(due.turn() == protocol::RestartTurn::kGranted);
  CHECK(restartsAfter(1));
}

TEST_CASE_FIXTURE(LeakingReplica, "due restart: each peer's turn prolongs the wait once") {
  CHECK_FALSE(restartsAfter(0));
  publish(1, EndpointState::kUnhealthy);
  CHECK_FALSE(restartsAfter(299));
  publish(1, EndpointState::kReady);
  CHECK_FALSE(restartsAfter(298));
  publish(1, EndpointState::kUnhealthy);
  CHECK_FALSE(restartsAfter(1));
  CHECK(restartsAfter(1));
}

}  // namespace
}  // namespace cctl::shim
