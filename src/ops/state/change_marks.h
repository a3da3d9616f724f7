// The part of desired/S that names its latest changes, so that a rollback knows what to undo.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/clock.h"
#include "ops/state/target_record.h"

namespace cctl::ops {

inline constexpr size_t kChangeIdLength = 8;

struct ChangeMark {
  // The processes of an application share both. `order` is 0 if an older build made the change.
  std::string id{};
  uint64_t order = 0;
  std::string by{};
  WallTime at{};
  std::string spec{};      // the digest that it brought
  std::string replaced{};  // the digest that was deployed before
  std::string undoes{};    // of a rollback: the ID of that change
  bool ends_at_canary = false;
  std::string crashed{};  // of a deploy during an outage: the digest whose instances had crashed

  bool isRollback() const { return !undoes.empty(); }
};

struct ChangeMarks {
  // The last completed change that a rollback can undo. One of `place` alone is none.
  std::optional<ChangeMark> last{};
  // The open rollout. It stays if that is undone, or was a rollback.
  std::optional<ChangeMark> begun{};
  bool restores = false;          // the open move is a restore
  bool has_newer_values = false;  // variables or secrets have changed since `last`
};

// Left by the last rollout that changed settings. It tells a master whether its manifest is older
// than that decision.
struct SettingsMark {
  std::string sending{};  // sendingMark() at that time; empty: there is no mark
  std::map<std::string, std::string> rolled_back{};  // the version of each such spec, by its digest
  std::set<std::string> with_version{};  // those whose rollback has also changed the version
};

}  // namespace cctl::ops
