// The stored form of desired/S.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "ops/state/record_codec.h"
#include "ops/state/records.h"

namespace cctl::ops {

// Releases up to 0.11.0 kept a part that they did not know, without updating it. So such a part
// repeats, as its seal, fields that they changed. It is void if those differ.
template <typename Part>
struct Sealed {
  Part part{};
  std::string seal{};
};
struct StoredTargets : Sealed<TargetRecord> {
  std::optional<Sealed<OpenRollout>> open{};
};
struct StoredMarks : Sealed<ChangeMarks> {
  std::string open_seal{};  // of `begun` and `restores`
};
struct StoredDesired {
  Desired plain{};  // without the following
  std::optional<std::vector<GoodSpec>> good{};
  std::optional<SettingsMark> settings{};
  std::optional<StoredTargets> targets{};
  std::optional<StoredMarks> changes{};
  std::optional<Sealed<Scale>> scale{};
};

CCTL_DESCRIBE(TaskRun) {
  v("version", m.version), v("deployed", m.deployed), v("host", m.host), v("started", m.started);
  v("took", m.took), v("failure", m.failure);
}
CCTL_DESCRIBE(GoodSpec) { v("version", m.version), v("spec", m.spec), v("at", m.at); }
CCTL_DESCRIBE(Held) { v("by", m.by), v("at", m.at); }
CCTL_DESCRIBE(SettingsMark) {
  v("sending", m.sending), v("rolled_back", m.rolled_back), v.added("with_version", m.with_version);
}
CCTL_DESCRIBE(Sealed<Scale>) {
  v("seal", m.seal), v("count", m.part.count), v("base", m.part.base), v("by", m.part.by);
}
CCTL_DESCRIBE(Sealed<OpenRollout>) {
  v("seal", m.seal), v("version", m.part.target.version), v("spec", m.part.target.spec);
  v("values", m.part.target.values), v("application", m.part.application);
  v("canaries", m.part.canaries), v("opaque", m.part.is_opaque);
  v.added("moves_data", m.part.moves_data);
}
CCTL_DESCRIBE(StoredTargets) {
  v("seal", m.seal), v("values", m.part.values), v("behind", m.part.behind);
  v("failed", m.part.failed), v("open", m.open), v.maybe("recovery_keeps", m.part.recovery_keeps);
}
CCTL_DESCRIBE(ChangeMark) {
  v("id", m.id), v("order", m.order), v("by", m.by), v("at", m.at), v("spec", m.spec);
  v("replaced", m.replaced), v("undoes", m.undoes), v("ends_at_canary", m.ends_at_canary);
  v.maybe("crashed", m.crashed);
}
CCTL_DESCRIBE(StoredMarks) {
  v("seal", m.seal), v("open_seal", m.open_seal), v("last", m.part.last), v("begun", m.part.begun);
  v("restores", m.part.restores), v("newer_values", m.part.has_newer_values);
}
CCTL_DESCRIBE(StoredDesired) {
  auto& d = m.plain;
  v("version", d.version), v("spec", d.spec_digest), v("last_good", d.last_good);
  v("placement", d.placement), v("held", d.held);
  v("rolling_to", d.rolling_to), v("rolling_by", d.rolling_by);
  v.added("good", m.good), v.added("moving", d.moving), v.added("left_on", d.left_on);
  v.added("replaced", d.replaced), v.added("refused_endpoints", d.refused_endpoints);
  v.added("refused_by", d.refused_by), v.added("rolling_back_to", d.rolling_back_to);
  v.added("canary", d.canary), v.added("application", d.application);
  v.added("prefers_nat", d.prefers_nat), v.added("data_of", d.data_of);
  v.added("awaits_restore", d.awaits_restore), v.added("task_run", d.task_run);
  v.added("settings", m.settings), v.added("targets", m.targets), v.added("changes", m.changes);
  v.added("scale", m.scale), v.maybe("missed_version", d.missed_version);
  v.maybe("dead_address", d.has_dead_address);
}

namespace {

// Every rollout that proves a spec sets its time, also one that changes only a secret.
std::string deploySealOf(const Desired& desired) {
  return fmt::format("{:.16} {}", desired.spec_digest,
                     desired.good.empty() ? "" : formatTime(desired.good.front().at));
}

std::string scaleSealOf(const Desired& desired) {
  return fmt::format("{:.16} {}", desired.spec_digest, desired.placement.size());
}

// The earliest builds stored only the last good version.
std::vector<GoodSpec> goodBeforeTheList(const Desired& desired) {
  if (desired.last_good.empty()) return {};
  return {{desired.last_good, desired.spec_digest, WallTime{}}};
}

void takeIntactParts(const StoredDesired& stored, Desired& desired) {
  const std::string seal = deploySealOf(desired);
  if (const auto& targets = stored.targets; targets && targets->seal == seal) {
    desired.targets = targets->part;
    if (targets->open && targets->open->seal == desired.unfinished())
      desired.targets.open = targets->open->part;
  }
  if (const auto& changes = stored.changes; changes && changes->seal == seal) {
    desired.changes = changes->part;
    if (changes->open_seal != desired.unfinished())
      desired.changes = {.last = changes->part.last,
                         .has_newer_values = changes->part.has_newer_values};
  }
  if (stored.scale && stored.scale->seal == scaleSealOf(desired))
    desired.scale = stored.scale->part;
}

}  // namespace

JsonText encodeDesired(const Desired& desired) {
  const std::string seal = deploySealOf(desired);
  const std::string open_seal = desired.unfinished();
  StoredDesired stored{.plain = desired,
                       .good = desired.good,
                       .targets = StoredTargets{{desired.targets, seal}},
                       .changes = StoredMarks{{desired.changes, seal}, open_seal}};
  if (desired.targets.open && !open_seal.empty())
    stored.targets->open = Sealed<OpenRollout>{*desired.targets.open, open_seal};
  if (!desired.settings.sending.empty()) stored.settings = desired.settings;
  if (desired.scale) stored.scale = Sealed<Scale>{*desired.scale, scaleSealOf(desired)};
  return writeRecord(stored);
}

Result<Desired> decodeDesired(const protocol::RegisterValue& value) {
  CCTL_TRY(StoredDesired stored, readRecord<StoredDesired>(value.value, "desired"));
  Desired desired = std::move(stored.plain);
  desired.revision = value.revision;
  desired.good = stored.good ? *stored.good : goodBeforeTheList(desired);
  desired.settings = stored.settings.value_or(SettingsMark());
  takeIntactParts(stored, desired);
  return desired;
}

}  // namespace cctl::ops
