// Compares Standing with the tests of an instance that its callers promise, for every input.
#include "ops/serving/standing.h"

#include <doctest/doctest.h>

#include "ops/serving/serving.h"

namespace cctl::ops {
namespace {

using protocol::InstanceState;

enum class HostCase { kAnswers, kSilent, kLost };

struct StandingCase {
  std::optional<InstanceState> state;  // nullopt: its host has no such instance
  bool has_lapse;
  std::optional<EndpointState> endpoint;
  bool is_stopped;
  HostCase host;
};

std::vector<StandingCase> allStandingCases() {
  using enum InstanceState;
  std::vector<StandingCase> all;
  for (const std::optional<InstanceState> state :
       std::initializer_list<std::optional<InstanceState>>{
           std::nullopt, kStopped, kStarting, kReady, kUnhealthy, kStopping, kBackoff, kFailed})
    for (const std::optional<EndpointState> endpoint :
         std::initializer_list<std::optional<EndpointState>>{std::nullopt, EndpointState::kReady,
                                                             EndpointState::kUnhealthy,
                                                             EndpointState::kDraining})
      for (const HostCase host : {HostCase::kAnswers, HostCase::kSilent, HostCase::kLost})
        for (const int flags : {0, 1, 2, 3})
          all.push_back({state, (flags & 1) != 0, endpoint, (flags & 2) != 0, host});
  return all;
}

Snapshot snapshotOfCase(const StandingCase& one, const Placed& where) {
  Snapshot snapshot;
  snapshot.service = where.instance.service;
  snapshot.desired.placement[0] = where.host.str();
  if (one.is_stopped) snapshot.desired.held[0] = {};
  if (one.endpoint) {
    snapshot.published = {readyEndpoint(where, "10.0.0.1", Version("1"), {{"main", 80}})};
    snapshot.published.front().state = *one.endpoint;
  }
  if (one.host == HostCase::kLost) snapshot.lost[where.host] = {};
  if (one.host != HostCase::kAnswers) return snapshot;
  std::vector<protocol::InstanceStatus>& report = snapshot.hosts[where.host].instances;
  if (!one.state) return snapshot;
  protocol::InstanceStatus& status = report.emplace_back();
  status.service = snapshot.service.str();
  status.version = "1";
  status.generation = 1;
  status.current = true;
  status.ports = {{"main", 80}};
  status.state = *one.state;
  if (one.has_lapse)
    status.failing_check = {protocol::FailingCheck::kFailuresOfLapse, "503", WallTime(), Millis(1)};
  return snapshot;
}

TEST_CASE("standing: each method has one meaning, whatever the process, endpoint and host") {
  const Placed where{{ServiceName("web"), 0}, HostName("host1")};
  for (const StandingCase& one : allStandingCases()) {
    const Snapshot snapshot = snapshotOfCase(one, where);
    const Standing standing = standingOf(snapshot, where);
    const bool is_ready = one.host == HostCase::kAnswers && one.state == InstanceState::kReady;
    const bool is_published = one.endpoint == EndpointState::kReady;
    const bool is_drained = one.endpoint == EndpointState::kDraining;
    INFO(whyNotServing(snapshot, where));
    CHECK(standing.isReady() == snapshot.isReady(where.host, 0));
    CHECK(standing.couldServe() == (is_ready && !one.has_lapse));
    CHECK(standing.hasClients() == (countServing(snapshot, {}, Serving::kLapsed) == 1));
    CHECK(standing.serves() == (is_ready && !one.has_lapse && is_published));
    CHECK(standing.serves() == findServing(snapshot).contains(where.instance));
    CHECK(standing.isStopped() == one.is_stopped);
    CHECK(standing.isDrained() == (is_drained && !one.is_stopped));
    CHECK(standing.isWanted() == (countWanted(snapshot) == 1));
    CHECK(standing.isDown() ==
          (!one.is_stopped && !is_drained && countServing(snapshot, {}, Serving::kUnknown) == 0));
    CHECK(standingText(standing).empty() == (standing.serves() && standing.isWanted()));
  }
}

}  // namespace
}  // namespace cctl::ops
