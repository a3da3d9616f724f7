// Decides which change a rollback undoes, and to which specs it returns. Pure.
#pragma once

#include <optional>

#include "ops/plan/intent.h"
#include "ops/state/change_record.h"

namespace cctl::ops {

// The mark that the parts of one rollout share. A rollout that continues an open one keeps its ID.
// `all` has every process of their application.
ChangeMark markOfRollout(std::span<const Planned> parts, const std::map<ServiceName, Desired>& all,
                         const ChangeRecord& command);

// The ID of the change that a rollback would undo now. An open rollback goes on.
std::string changeToUndo(const Desired& desired);
// The rollback that has undone the change `id`, or that change if it has undone itself. Nullopt if
// it is still in effect, or a newer change has followed.
std::optional<ChangeMark> findUndone(std::span<const Desired* const> processes,
                                     const std::string& id);

struct ProcessHistory {
  ServiceName service{};
  Desired desired{};
  // A rollout or a move is open, or the last deploy has failed: the newest good spec is the target.
  bool is_unfinished = false;
  std::string resumed{};         // the good spec of an open rollback
  std::set<std::string> same{};  // good specs to which a rollback would change nothing
};

// The target of this process alone. With a version, it is the newest good spec of that version.
// kNotFound names the good versions.
[[nodiscard]] Result<GoodSpec> chooseGood(const ProcessHistory& process,
                                          const std::optional<Version>& version);

// One entry for each process; nullopt: it has never run with that version. At least one is set.
using RollbackTargets = std::vector<std::optional<GoodSpec>>;
[[nodiscard]] Result<RollbackTargets> chooseRollbackTargets(
    const std::vector<ProcessHistory>& processes, const std::optional<Version>& version);

}  // namespace cctl::ops
