// The one reading of what is unfinished in a Desired, and of which change is in effect.
#pragma once

#include <span>

#include "ops/state/records.h"

namespace cctl::ops {

enum class OpenKind {
  kNone,
  kMove,  // or a restore; the spec stays
  kFirstDeploy,
  kDeploy,
  kRollback,
  kCanary,  // it has ended after its canary, and waits
};

OpenKind openKindOf(const Desired& desired);
inline bool isOpen(const Desired& desired) { return openKindOf(desired) != OpenKind::kNone; }

struct OpenChange {
  OpenKind kind = OpenKind::kNone;
  Version version{};
  std::string spec{};                   // empty if it is unknown
  std::optional<OpenRollout> record{};  // older builds write none
  std::map<int, HostName> moves{};      // may accompany any kind
  bool restores = false;                // the move is a restore

  bool changesSpec() const { return kind != OpenKind::kNone && kind != OpenKind::kMove; }
  bool isCanary(int index) const { return record && record->canaries.contains(index); }
};
OpenChange openChangeOf(const Desired& desired);

// A canary waits, and no instance is on its way to another host.
bool restsAtCanary(const Desired& desired);

// The open rollout, or else the last change. Of an older build's, only the ID is known.
ChangeMark changeInEffect(const Desired& desired);
// Of an application: the process with an open rollout, or else the one that has changed last.
// A change that only some processes have undone is still the last.
const Desired& lastChanged(std::span<const Desired* const> processes);

// The last change is a rollback, and an instance that should run has missed it.
bool isPartlyRolledBack(const Desired& desired);

// The last change is a deploy during an outage, and has not outlasted its watch.
bool isUnprovenFix(const Desired& desired);
// The rollback that was completed last, if no rollout has begun since.
std::optional<ChangeMark> finishedRollbackOf(const Desired& desired);

// Without the other instances, so that work on it does not grow with the service.
Desired narrowedTo(const Desired& desired, int index);

}  // namespace cctl::ops
