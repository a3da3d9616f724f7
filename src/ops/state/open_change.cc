#include "ops/state/open_change.h"

#include <algorithm>

#include "base/digest.h"

namespace cctl::ops {
namespace {

WallTime lastProofOf(const Desired& desired) {
  return desired.good.empty() ? WallTime() : desired.good.front().at;
}

}  // namespace

// A closed rollout may leave `rolling_back_to` and `canary` behind.
OpenKind openKindOf(const Desired& desired) {
  if (desired.rolling_to.empty()) return OpenKind::kNone;
  if (!desired.canary.empty() && desired.canary == desired.unfinished()) return OpenKind::kCanary;
  if (!desired.rolling_back_to.empty()) return OpenKind::kRollback;
  if (desired.version.empty()) return OpenKind::kFirstDeploy;
  const bool only_moves =
      !desired.targets.open && desired.rolling_to == desired.version && !desired.moving.empty();
  return only_moves ? OpenKind::kMove : OpenKind::kDeploy;
}

OpenChange openChangeOf(const Desired& desired) {
  OpenChange open{.kind = openKindOf(desired), .version = Version(desired.rolling_to)};
  for (const auto& [index, host] : desired.moving) open.moves.emplace(index, host);
  open.restores = !open.moves.empty() && desired.changes.restores;
  if (!open.changesSpec()) return open;
  open.record = desired.targets.open;
  open.spec = open.record ? open.record->target.spec : desired.rolling_back_to;
  return open;
}

bool restsAtCanary(const Desired& desired) {
  return openKindOf(desired) == OpenKind::kCanary && desired.moving.empty();
}

ChangeMark changeInEffect(const Desired& desired) {
  const OpenChange open = openChangeOf(desired);
  const std::optional<ChangeMark>& mark =
      open.changesSpec() ? desired.changes.begun : desired.changes.last;
  if (mark && (!open.changesSpec() || mark->spec == open.spec)) return *mark;
  const std::string id =
      sha256Hex(fmt::format("{} {} {} {}", desired.spec_digest, formatTime(lastProofOf(desired)),
                            open.changesSpec() ? desired.unfinished() : "", open.spec))
          .substr(0, kChangeIdLength);
  return {.id = id, .undoes = open.kind == OpenKind::kRollback ? id : ""};
}

const Desired& lastChanged(std::span<const Desired* const> processes) {
  const Desired& newest = **std::ranges::max_element(processes, {}, [](const Desired* one) {
    return std::tuple(!one->good.empty(), openChangeOf(*one).changesSpec(),
                      changeInEffect(*one).order, lastProofOf(*one));
  });
  if (openChangeOf(newest).changesSpec()) return newest;
  const std::string undone = changeInEffect(newest).undoes;
  const auto remaining = std::ranges::find_if(
      processes, [&](const Desired* one) { return changeInEffect(*one).id == undone; });
  return remaining != processes.end() ? **remaining : newest;
}

bool isPartlyRolledBack(const Desired& desired) {
  return !isOpen(desired) && changeInEffect(desired).isRollback() &&
         std::ranges::any_of(desired.targets.behind,
                             [&](int index) { return !desired.held.contains(index); });
}

bool isUnprovenFix(const Desired& desired) {
  const std::optional<ChangeMark>& last = desired.changes.last;
  return last && !last->crashed.empty() &&
         std::ranges::count(desired.good, desired.spec_digest, &GoodSpec::spec) == 0;
}

std::optional<ChangeMark> finishedRollbackOf(const Desired& desired) {
  const std::optional<ChangeMark>& begun = desired.changes.begun;
  const bool is_finished =
      !isOpen(desired) && begun && begun->isRollback() && begun->spec == desired.spec_digest;
  return is_finished ? begun : std::nullopt;
}

Desired narrowedTo(const Desired& desired, int index) {
  Desired own;
  own.version = desired.version;
  own.spec_digest = desired.spec_digest;
  own.rolling_to = desired.rolling_to;
  if (desired.placement.contains(index)) own.placement[index] = desired.placement.at(index);
  if (desired.held.contains(index)) own.held[index] = desired.held.at(index);
  return own;
}

}  // namespace cctl::ops
