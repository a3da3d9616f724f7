// Plans and recovery for stateful services, jobs and reloads.
#include <doctest/doctest.h>

#include "model/plan/planned_change.h"
#include "ops/plan/handovers.h"
#include "ops/plan/recovery.h"
#include "ops/plan/repair_plan.h"
#include "ops/plan/selection.h"

namespace cctl::ops {
namespace {

const InstanceId kDb{ServiceName("db"), 0};
const HostName kSource("host1");
const HostName kTarget("host2");

protocol::InstanceStatus dbStatus(bool running) {
  protocol::InstanceStatus status;
  status.service = "db";
  status.generation = 1;
  status.version = "1";
  status.current = status.stateful = true;
  status.wanted = running;
  status.state = running ? protocol::InstanceState::kReady : protocol::InstanceState::kStopped;
  return status;
}

protocol::InstanceStatus armedJob() {
  protocol::InstanceStatus status = dbStatus(true);
  status.stateful = false;
  status.job.emplace();
  return status;
}

PlanInput dbInput(const Manifest& manifest, const HostName& host,
                  const protocol::InstanceStatus& on_source) {
  return {&manifest, Version("1"), {{kDb, host}}, {observedFrom(kSource, on_source)}, {}, false};
}

std::string stepNames(const Plan& plan) {
  std::vector<std::string_view> names;
  for (const Wave& wave : plan.waves)
    for (const Step& step : wave.steps) names.push_back(stepName(step));
  return fmt::format("{}", fmt::join(names, ", "));
}

// The registry places db/0 on `placed`, and a move to kTarget was interrupted.
Snapshot interruptedMove(const HostName& placed) {
  Snapshot snapshot;
  snapshot.service = kDb.service;
  snapshot.desired.version = snapshot.desired.rolling_to = "1";
  snapshot.desired.spec_digest = "spec";
  snapshot.desired.placement = {{0, placed.str()}};
  snapshot.desired.moving = {{0, kTarget.str()}};
  snapshot.hosts[kSource].instances = {dbStatus(false)};
  snapshot.hosts[kTarget].instances = {dbStatus(true)};
  return snapshot;
}

}  // namespace

TEST_CASE("handover: the source stops before the copy, and is removed after the switch") {
  const Manifest manifest;
  PlanInput input = dbInput(manifest, kTarget, dbStatus(true));
  input.stateful = true;
  input.handovers[kDb] = {kSource, true};
  const Plan plan = planRollout(input);
  CHECK(stepNames(plan) == "withdraw, drain, stop, copy data, start, observe, commit move, forget");
  const std::vector<PlannedChange> changes = changesOf(input, plan);
  REQUIRE(changes.size() == 1);
  CHECK(changes[0].kind == ChangeKind::kMove);
  CHECK(changes[0].from == kSource);

  SUBCASE("a target that an interrupted attempt started is stopped, and gets a new copy") {
    input.observed.push_back(observedFrom(kTarget, dbStatus(true)));
    input.observed.back().up_to_date = true;
    const Plan again = planRollout(input);
    CHECK(stepNames(again) == stepNames(plan));
    REQUIRE(again.strays.size() == 1);
    CHECK(again.strays[0].host == kTarget);
  }
  SUBCASE("the data of an instance that an operator stopped moves too") {
    input.observed = {observedFrom(kSource, dbStatus(false))};
    input.held = {0};
    CHECK(stepNames(planRollout(input)) == "withdraw, stop, copy data, commit move, forget");
  }
}

TEST_CASE("handover: the copies to one host must fit together") {
  const PlannedCopy copy{
      {kDb, kSource, kTarget}, {.written_at = {}, .space = 60}, {.written_at = {}, .free = 100}};
  CHECK(checkCopies({copy}, false));
  CHECK_FALSE(checkCopies({copy, copy}, false));
}

TEST_CASE("handover: a job that runs where it is not placed stops before its successor starts") {
  const Manifest manifest;
  const Plan plan = planRollout(dbInput(manifest, kTarget, armedJob()));
  REQUIRE(plan.strays.size() == 1);
  CHECK(plan.strays[0].host == kSource);
}

TEST_CASE("handover: data on an unreachable host is given up only on request") {
  const std::vector<Move> moves = movesBetween({{kDb, kSource}}, {{kDb, kTarget}});
  CHECK(findHandovers(moves, {true, false, false}, {kSource}).error().code == Code::kRefused);
  CHECK_FALSE(findHandovers(moves, {true, false, true}, {kSource})->at(kDb).copies_data);
  CHECK(findHandovers(moves, {true, false, true}, {})->at(kDb).copies_data);
  CHECK_FALSE(findHandovers(moves, {false, true, false}, {})->at(kDb).copies_data);
  CHECK(findHandovers(moves, {}, {kSource})->empty());
}

TEST_CASE("handover: recovery follows the recorded host") {
  for (const HostName& owner : {kSource, kTarget}) {
    const Snapshot snapshot = interruptedMove(owner);
    const std::vector<Orphan> orphans = findOrphans(snapshot, Keep::kServing);
    REQUIRE(orphans.size() == 1);
    CHECK(orphans[0].host != owner);
    CHECK(orphans[0].elsewhere);
    const auto starts = dueRepairs(findDifferences(snapshot, nullptr),
                                   {{Wrong::kNotStarted, Wrong::kUnpublished}, true});
    REQUIRE(starts.size() == 1);
    CHECK(starts.front().host == owner);
  }
}

TEST_CASE("handover: an unrecorded target is not published when the source is unreachable") {
  Snapshot snapshot = interruptedMove(kSource);
  snapshot.hosts.erase(kSource);
  CHECK(findFinishedMoves(snapshot).arrived.empty());
  snapshot.hosts[kTarget].instances[0].stateful = false;
  CHECK(findFinishedMoves(snapshot).arrived.size() == 1);
}

TEST_CASE("handover: without the registry, two copies are ambiguous") {
  const std::map<HostName, std::vector<protocol::InstanceStatus>> reports = {
      {kSource, {dbStatus(false)}}, {kTarget, {dbStatus(true)}}};
  CHECK(selectReported({}, reports).ambiguous == std::set{kDb});
  CHECK(selectReported({{}, kTarget, false}, reports).ambiguous.empty());
}

TEST_CASE("handover: an instance with lasting files stops first") {
  Manifest manifest;
  manifest.upgrade.order = UpgradeOrder::kStartFirst;
  protocol::InstanceStatus status = dbStatus(true);
  status.stateful = false;
  PlanInput input = dbInput(manifest, kSource, status);
  CHECK(overlappingIn(planRollout(input)).size() == 1);
  SUBCASE("by what the host has found") { input.observed[0].has_lasting_files = true; }
  SUBCASE("by its manifest") { input.stateful = true; }
  CHECK(overlappingIn(planRollout(input)).empty());
}

TEST_CASE("jobs: no plan publishes one, and no repair does") {
  Manifest manifest;
  manifest.schedule.emplace();
  PlanInput input = dbInput(manifest, kSource, armedJob());
  CHECK(stepNames(planRollout(input)) == "stop, start, observe");
  CHECK(stepNames(planRestart({&manifest, input.observed, 1, 0})) == "restart");
  input.observed[0].job = false;
  CHECK(stepNames(planRollout(input)) == "withdraw, drain, stop, start, observe");
  input.observed.clear();
  CHECK(stepNames(planRollout(input)) == "start, observe");

  Snapshot snapshot = interruptedMove(kSource);
  snapshot.hosts = {{kSource, {"", {armedJob()}}}};
  const auto due = [&](const std::set<Wrong>& kinds) {
    return dueRepairs(findDifferences(snapshot, nullptr), {kinds, true}).size();
  };
  CHECK(due({Wrong::kNotStarted, Wrong::kUnpublished}) == 0);
  snapshot.desired.rolling_to.clear();
  CHECK(due(everyKindExcept({})) == 0);
  snapshot.hosts[kTarget].instances = {armedJob()};
  CHECK(due({Wrong::kOrphan}) == 1);
}

TEST_CASE(
    "reload: a change of only the config replaces nothing if the manifest says how to reload") {
  Manifest manifest;
  PlanInput input = dbInput(manifest, kSource, dbStatus(true));
  input.observed[0].difference = {{"config app.conf"}, {}, Takes::kReload};
  const std::string replacement = stepNames(planRollout(input));
  manifest.reload.emplace();
  CHECK(stepNames(planRollout(input)) == "reload, observe");
  CHECK(changesOf(input, planRollout(input)).at(0).kind == ChangeKind::kReload);
  SUBCASE("forced") { input.force = true; }
  SUBCASE("not ready") { input.observed[0].ready = false; }
  SUBCASE("more than the config") { input.observed[0].difference.takes = Takes::kNewProcess; }
  CHECK(stepNames(planRollout(input)) == replacement);
}

}  // namespace cctl::ops
