#include "ops/plan/find_drift.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "ops/plan/repair_plan.h"

namespace cctl::ops {
namespace {

HostName hostNumber(size_t index) { return HostName("host" + std::to_string(index)); }

// One letter per instance. Endpoints are r(eady), u(nhealthy) or d(raining). Processes are r(eady),
// f(ailing), a(bsent), on a host that is x (down), b(ooted without its shim), or ? (unknown).
Snapshot snapshotWith(const std::string& endpoints, const std::string& processes) {
  Snapshot snapshot;
  snapshot.service = ServiceName("web");
  snapshot.desired.version = "1";
  snapshot.desired.spec_digest = "new";
  for (size_t i = 0; i < endpoints.size(); ++i) {
    const int index = static_cast<int>(i);
    const HostName host = hostNumber(i);
    snapshot.desired.placement[index] = host.str();
    snapshot.published.push_back({{snapshot.service, index},
                                  host,
                                  "10.0.0.1",
                                  {{"main", 80}},
                                  Version("1"),
                                  endpoints[i] == 'r'   ? EndpointState::kReady
                                  : endpoints[i] == 'u' ? EndpointState::kUnhealthy
                                                        : EndpointState::kDraining});
    if (processes[i] == 'x' || processes[i] == 'b')
      snapshot.lost[host].is_certain = processes[i] == 'b';
    if (!std::string_view("rfa").contains(processes[i])) continue;
    protocol::InstanceStatus status;
    status.service = "web";
    status.index = index;
    status.generation = 1;
    status.version = "1";
    status.spec_digest = "new";
    status.current = status.wanted = true;
    status.ports = {{"main", 80}};
    status.state = processes[i] == 'r'   ? protocol::InstanceState::kReady
                   : processes[i] == 'f' ? protocol::InstanceState::kBackoff
                                         : protocol::InstanceState::kStarting;
    snapshot.hosts[host] = {"10.0.0.1", {status}};
  }
  return snapshot;
}

protocol::InstanceStatus& statusOn(Snapshot& snapshot, size_t host) {
  return snapshot.hosts.at(hostNumber(host)).instances.front();
}

std::string statesAfterRepair(Snapshot snapshot) {
  repairEndpoints(dueRepairs(findDifferences(snapshot, nullptr), {{Wrong::kHealth}}),
                  snapshot.published);
  std::string states;
  for (const Endpoint& endpoint : snapshot.published)
    states += endpointStateName(endpoint.state).front();
  return states;
}

// "repair", "report" or "none".
std::string verdictOn(const Snapshot& snapshot, Wrong kind, const Manifest& manifest = {}) {
  for (const Drift& one : findDifferences(snapshot, &manifest))
    if (one.kind == kind) return one.is_repairable ? "repair" : "report";
  return "none";
}

TEST_CASE("health: failures go out at once, and draining or unobserved endpoints are left alone") {
  CHECK(statesAfterRepair(snapshotWith("rr", "ff")) == "uu");
  CHECK(statesAfterRepair(snapshotWith("dd", "fr")) == "dd");
  CHECK(statesAfterRepair(snapshotWith("ru", "??")) == "ru");
}

TEST_CASE("health: silence never withdraws the last ready endpoint, but a boot does") {
  CHECK(statesAfterRepair(snapshotWith("rr", "xr")) == "ur");
  CHECK(statesAfterRepair(snapshotWith("rr", "xx")) == "ur");
  CHECK(statesAfterRepair(snapshotWith("rr", "xf")) == "ru");
  CHECK(statesAfterRepair(snapshotWith("ru", "xr")) == "ur");
  CHECK(statesAfterRepair(snapshotWith("r", "b")) == "u");
}

TEST_CASE("health: an instance that a command stops or restarts is left to that command") {
  Snapshot snapshot = snapshotWith("r", "a");
  CHECK(statesAfterRepair(snapshot) == "u");
  snapshot.lock = LockStatus::kLive;
  CHECK(statesAfterRepair(snapshot) == "r");
}

TEST_CASE("health: a recovery waits for its hold, and a replaced copy never returns") {
  for (const char* state : {"u", "r"}) {
    Snapshot held = snapshotWith(state, "r");
    held.holds[{{held.service, 0}, hostNumber(0)}] = Millis(700);
    CHECK(statesAfterRepair(held) == "u");
    CHECK(findDifferences(held, nullptr).back().due_in == Millis(*state == 'u' ? 700 : 0));
  }
  Snapshot moved = snapshotWith("u", "r");
  CHECK(statesAfterRepair(moved) == "r");
  moved.desired.placement[0] = "other";
  moved.desired.left_on = {"host0"};
  CHECK(statesAfterRepair(moved) == "u");
}

TEST_CASE("health: one instance at a time gets its turn to restart, and a primary last") {
  Snapshot snapshot = snapshotWith("rrr", "rrr");
  for (const size_t host : {0U, 1U})
    statusOn(snapshot, host).restart_turn = protocol::RestartTurn::kAwaited;
  CHECK(statesAfterRepair(snapshot) == "rrr");
  snapshot.lapses.emplace();
  CHECK(statesAfterRepair(snapshot) == "urr");
  SUBCASE("a primary") {
    statusOn(snapshot, 0).member = {.is_known = true, .is_primary = true};
    CHECK(statesAfterRepair(snapshot) == "rur");
  }
  SUBCASE("a rollout") {
    snapshot.lock = LockStatus::kLive;
    CHECK(statesAfterRepair(snapshot) == "rrr");
  }
  SUBCASE("another is restarting, or keeps failing") {
    statusOn(snapshot, 2).state = protocol::InstanceState::kBackoff;
    CHECK(statesAfterRepair(snapshot) == "rru");
    statusOn(snapshot, 2).crash_loop = true;
    CHECK(statesAfterRepair(snapshot) == "uru");
  }
  SUBCASE("an older command has published it during its turn") {
    statusOn(snapshot, 1).restart_turn = protocol::RestartTurn::kGranted;
    CHECK(statesAfterRepair(snapshot) == "rur");
  }
  SUBCASE("no other serves") {
    for (const size_t host : {1U, 2U})
      statusOn(snapshot, host).state = protocol::InstanceState::kFailed;
    CHECK(statesAfterRepair(snapshot) == "ruu");
  }
}

TEST_CASE("health: the backup that has waited longest gets its turn, if min_serving allows") {
  Snapshot snapshot = snapshotWith("rrr", "rrr");
  snapshot.lapses.emplace();
  for (const size_t host : {0U, 1U}) {
    statusOn(snapshot, host).backup_turn = protocol::RestartTurn::kAwaited;
    statusOn(snapshot, host).backup = {.waits_since = WallTime(std::chrono::hours(9 - host)),
                                       .min_serving = 2};
  }
  CHECK(statesAfterRepair(snapshot) == "rur");
  SUBCASE("a requested backup has stopped another") {
    statusOn(snapshot, 2).backup = {.paused = true};
    CHECK(statesAfterRepair(snapshot) == "rrr");
  }
  SUBCASE("too few others serve, which holds no restart for memory back") {
    statusOn(snapshot, 2).state = protocol::InstanceState::kFailed;
    CHECK(statesAfterRepair(snapshot) == "rru");
    statusOn(snapshot, 0).restart_turn = protocol::RestartTurn::kAwaited;
    CHECK(statesAfterRepair(snapshot) == "uru");
  }
}

TEST_CASE("health: an endpoint is matched by instance, ports and version") {
  Snapshot snapshot = snapshotWith("r", "a");
  const Endpoint& endpoint = snapshot.published.front();
  protocol::InstanceStatus status = statusOn(snapshot, 0);
  CHECK(sightOf(endpoint, {status}) == Sight::kAbsent);
  status.restarts = 1;
  CHECK(sightOf(endpoint, {status}) == Sight::kFailing);
  status.state = protocol::InstanceState::kReady;
  CHECK(sightOf(endpoint, {status}) == Sight::kReady);
  SUBCASE("version") { status.version = "2"; }
  SUBCASE("port") { status.ports["main"] = 81; }
  CHECK(sightOf(endpoint, {status}) == Sight::kAbsent);
}

TEST_CASE("differences: a ready generation takes the place of a published one that is gone") {
  Snapshot snapshot = snapshotWith("r", "r");
  protocol::InstanceStatus old = statusOn(snapshot, 0);
  old.current = false;
  statusOn(snapshot, 0).generation = 2;
  statusOn(snapshot, 0).ports["main"] = 81;
  CHECK(verdictOn(snapshot, Wrong::kUnpublished) == "repair");
  SUBCASE("not while the old one serves") {
    snapshot.hosts.at(hostNumber(0)).instances.push_back(old);
  }
  SUBCASE("not while it is unhealthy") {
    statusOn(snapshot, 0).state = protocol::InstanceState::kUnhealthy;
  }
  SUBCASE("not while the endpoint drains") {
    snapshot.published.front().state = EndpointState::kDraining;
  }
  SUBCASE("not during another operation") { snapshot.lock = LockStatus::kLive; }
  CHECK(verdictOn(snapshot, Wrong::kUnpublished) == "none");
}

TEST_CASE("differences: another spec is replaced only if the registry knows it and the skip") {
  Snapshot snapshot = snapshotWith("ur", "rr");
  statusOn(snapshot, 0).version = "0";
  statusOn(snapshot, 0).spec_digest = "old";
  snapshot.published.front().version = Version("0");
  CHECK(verdictOn(snapshot, Wrong::kOutdated) == "report");
  snapshot.desired.left_on = {"host0"};
  CHECK(verdictOn(snapshot, Wrong::kOutdated) == "report");
  snapshot.desired.good = {{"0", "old", {}}};
  CHECK(verdictOn(snapshot, Wrong::kOutdated) == "repair");
  CHECK(statesAfterRepair(snapshot) == "ur");
  // The repair may be an update in place, so it must not speak of a replacement.
  const Manifest manifest;
  const auto found = findDifferences(snapshot, &manifest);
  CHECK(std::ranges::find(found, Wrong::kOutdated, &Drift::kind)
            ->repaired.starts_with("web/0 updated"));
  statusOn(snapshot, 1).state = protocol::InstanceState::kBackoff;
  CHECK(statesAfterRepair(snapshot) == "ru");
}

TEST_CASE("differences: a missing instance is started, but never a stateful one") {
  Snapshot snapshot = snapshotWith("u", "r");
  snapshot.hosts.at(hostNumber(0)).instances.clear();
  Manifest manifest;
  CHECK(verdictOn(snapshot, Wrong::kMissing, manifest) == "repair");
  manifest.stateful = true;
  CHECK(verdictOn(snapshot, Wrong::kMissing, manifest) == "report");
}

TEST_CASE("differences: an instance that is not placed goes only if its removal is recorded") {
  Snapshot snapshot = snapshotWith("rr", "rr");
  snapshot.desired.placement.erase(1);
  CHECK(verdictOn(snapshot, Wrong::kOrphan) == "report");
  snapshot.desired.left_on = {"host1"};
  CHECK(verdictOn(snapshot, Wrong::kOrphan) == "repair");
}

}  // namespace
}  // namespace cctl::ops
