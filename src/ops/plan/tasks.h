// Decides which services of one command may change at the same time. Pure.
//
// Two tasks conflict, and keep their order, if
// - one of them runs alone;
// - a service of one depends on a service of the other, also indirectly;
// - both touch a service: their own, its application, the owner of its data, or a dependent one
//   that renders their endpoints, also through further restarts;
// - both claim a fixed port of a host, or the host name of a route.
//
// Unless the operator has chosen a number, `apply` is *cautious*. Then also
// - a delicate task runs alone;
// - tasks whose services are linked conflict, even if the link is not ordered;
// - tasks overlap on a host only if its free memory covers what they use there now.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/config/dependency_graph.h"
#include "model/config/inventory.h"
#include "model/plan/plan.h"

namespace cctl::ops {

// One transaction of a command, or one service's part of a `restart`.
struct Task {
  std::vector<ServiceName> services{};
  std::map<HostName, size_t> starts{};  // the most that one of its waves has on each host
  std::set<std::string> claims{};
  bool runs_alone = false;
  bool changes_routes = false;
  // It is stateful, has a deploy hook or a gap, or is the first to try an edit that others may
  // share.
  bool is_delicate = false;
  std::map<HostName, uint64_t> memory{};  // bytes that it uses now, where it starts instances

  // Set by relateTasks().
  std::set<ServiceName> touched{};
  std::vector<size_t> follows{};  // the earlier tasks that it conflicts with

  void claimPort(const HostName& host, int port);
  void claimFixedPorts(const HostName& host, const Manifest& manifest);
  void addStarts(const Plan& plan);
};

// It considers both the deployed manifests and those of the inventory.
void relateTasks(const Inventory& inventory, const ServiceMap& deployed, std::vector<Task>& tasks);
// Adds the conflicts of a cautious command to those of relateTasks().
void addCautiousConflicts(const Inventory& inventory, const ServiceMap& deployed,
                          std::vector<Task>& tasks);
// Whether any two of the related tasks can run at the same time.
bool mayOverlap(const std::vector<Task>& tasks);

using FreeMemory = std::map<HostName, uint64_t>;  // bytes; a host that is missing has none

enum class TaskState {
  kWaiting,
  kRunning,
  kUnsynced,  // it has ended, and the rest of the cluster may lack its change
  kDone,
};

struct NextTask {
  enum class Kind { kBegin, kSync, kWait, kNone };
  Kind kind = Kind::kNone;
  size_t index = 0;  // of kBegin
};

// What an idle worker does. A task renders from the endpoints and routes of those that it follows,
// so they are synced first. One task may exceed the bounds while no other runs. With `free`, the
// command is cautious: memory is the bound, and the starts take their turns later
// (engine/start_turns.h).
NextTask decideNextTask(const std::vector<Task>& tasks, const std::vector<TaskState>& states,
                        const StartBounds& bounds, const FreeMemory* free = nullptr);

}  // namespace cctl::ops
