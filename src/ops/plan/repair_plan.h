// Decides which differences to repair next, and how.
#pragma once

#include <set>
#include <vector>

#include "model/plan/plan.h"
#include "ops/plan/find_drift.h"

namespace cctl::ops {

// What one caller of the reconciler may repair.
struct RepairScope {
  std::set<Wrong> kinds;
  bool recovers = false;  // also what an interrupted operation left
  // An operator's request for these instances, or for this host, confirms the registry: their
  // orphans go although nothing serves in their place.
  std::set<InstanceId> confirmed{};
  HostName confirmed_host{};
};

std::set<Wrong> everyKindExcept(const std::set<Wrong>& excluded);

// Endpoint states, addresses, obsolete records and routes are written by compare-and-set. Settings
// and config files can be written at any time.
bool needsLock(const Drift& difference);

// Those that are due and in scope, and whose key is not in `attempted`.
std::vector<Drift> dueRepairs(const std::vector<Drift>& differences, const RepairScope& scope,
                              const std::set<std::string>& attempted = {});

// The repairs of one stage. A later stage needs a new observation.
enum class Stage {
  kRecord,
  kStop,
  kMove,
  kResume,
  kRoll,
  kClose,
  kHealth,
  kStage,
  kSettings,
  kRoutes,
  kReconfigure
};
Stage stageOf(Wrong kind);
struct RepairRound {
  Stage stage = Stage::kRecord;
  std::vector<Drift> differences;  // empty: nothing is left to do
  Plan plan;                       // of the stages that the executor runs
};
RepairRound planRepair(std::vector<Drift> due, const Snapshot& snapshot, const Upgrade& upgrade);
// By compare-and-set on what the snapshot saw: whoever was faster has made it obsolete.
Plan planHealth(const std::vector<Drift>& differences, const Snapshot& snapshot);

void repairEndpoints(const std::vector<Drift>& differences, std::vector<Endpoint>& endpoints);

}  // namespace cctl::ops
