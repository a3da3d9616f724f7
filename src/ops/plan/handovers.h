// Decides how a rollout treats data directories: which moves are handovers, and what to warn about.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/plan/plan.h"
#include "protocol/data_copy.h"

namespace cctl::ops {

// The instances of `after` that `before` has on another host.
std::vector<Move> movesBetween(const Placement& before, const Placement& after);
// `placement` with these instances on their new hosts.
Placement withMoved(const Placement& placement, const Placement& moved);

struct HandoverRules {
  bool stateful = false;
  bool job = false;
  bool without_data = false;  // the operator accepts the loss of data on unreachable hosts
  bool has_backups = false;
};

// kRefused if the data of a stateful instance is on one of the `unreachable` hosts.
[[nodiscard]] Result<std::map<InstanceId, Handover>> findHandovers(
    const std::vector<Move>& moves, const HandoverRules& rules,
    const std::set<HostName>& unreachable);

struct PlannedCopy {
  Move move;
  protocol::DataInfo source;
  protocol::DataInfo target;
};
// kRefused if a copy would fail, or would leave linked data behind without the operator's consent.
[[nodiscard]] Result<void> checkCopies(const std::vector<PlannedCopy>& copies, bool accepts_links);

// The instances whose old and new process run side by side during this plan.
Placement overlappingIn(const Plan& plan);

bool hasDataAt(const Placed& where, const std::vector<ObservedInstance>& observed);

struct DataWarning {
  InstanceId id;
  std::string text;
};

// For the moves that leave `shared` files or volumes behind.
std::vector<DataWarning> leftDataWarnings(const Manifest& manifest, const std::vector<Move>& moves,
                                          const std::vector<ObservedInstance>& observed);

}  // namespace cctl::ops
