#include "shim/supervise/takeover.h"

#include <algorithm>

#include "shim/decide/job_plan.h"
#include "shim/decide/reports.h"

namespace cctl::shim {
namespace {

using protocol::EventKind;

constexpr Millis kUnreadPause{5'000};
constexpr Millis kRepairDelay{500};  // starts go first
constexpr Millis kConfirmPoll{1'000};
constexpr Millis kVolumePoll{2'000};

}  // namespace

void Takeover::begin() {
  StateData& state = storage_.state();
  const std::string boot_id = driver_.bootId();
  boot_ = bootOf(state, boot_id);
  state.boot_id = boot_id;
  for (InstanceRecord& instance : state.instances)
    instance.in_handover = storage_.hasHandoverMark(instance.ref);
  if (boot_ != Boot::kSame)
    for (protocol::Event& event : resetAfterBoot(state, boot_, platform_.loop.now()))
      storage_.journal(std::move(event));
  storage_.touch();
  // Also after a boot: its first shim may have died before it recorded what it had started.
  if (!storage_.slotsAreComplete()) refillSlots();
  if (boot_ == Boot::kUnknown) keepLiveGenerations();
  recoverSockets();
  recoverAll();
  if (unread_.empty()) storage_.dropUnclaimed();
  confirm_timer_ = platform_.loop.after(kConfirmWithin, [this] { startUnconfirmed(); });
  repair_timer_ = platform_.loop.after(kRepairDelay, [this] {
    for (const GenerationId& id : recorded())
      if (storage_.find(id)->prepared) storage_.repairSpec(id);
  });
}

std::vector<GenerationId> Takeover::recorded() const {
  std::vector<GenerationId> ids;
  for (const InstanceRecord& instance : storage_.state().instances)
    for (const GenerationRecord& record : instance.generations)
      ids.push_back({instance.ref, record.generation});
  return ids;
}

void Takeover::refillSlots() {
  storage_.flushJournal();  // the journal must not end with an orderly exit once anything starts
  std::set<std::string> alive;
  for (const GenerationId& id : recorded())
    if (const auto& process = storage_.find(id)->process;
        process && isAlive(*process, driver_.inspect(process->pid, Driver::Detail::kIdentity)))
      alive.insert(id.name());
  // The clock may be set only after a boot, so events of the last boot could pass for new ones.
  const auto events =
      boot_ == Boot::kNew ? std::vector<protocol::Event>() : storage_.recentEvents();
  ScanPlan plan =
      planScan(storage_.state(), alive, driver_.scan(), events, platform_.loop.clock().wall());
  for (const auto& [name, pid] : plan.slots) storage_.setSlot(name, pid);
  for (const SeenProcess& orphan : plan.kill) driver_.kill(orphan);
  for (protocol::Event& event : plan.journal) storage_.journal(std::move(event));
  storage_.markSlotsComplete();
}

// Without the state, nothing says which generation was to stop. A rollback may need the older one.
void Takeover::keepLiveGenerations() {
  for (const GenerationId& id : recorded())
    if (const auto seen = driver_.inspect(storage_.slot(id.name()), Driver::Detail::kWithMarks);
        seen && seen->name == id.name())
      storage_.find(id)->up = true;
}

void Takeover::recoverSockets() {
  std::map<Sockets::Key, std::set<int>> ports;
  for (const GenerationId& id : recorded()) {
    const GenerationRecord& record = *storage_.find(id);
    for (const std::string& name : record.sockets)
      ports[{id.ref, name}].insert(record.ports.at(name));
  }
  for (const auto& [key, numbers] : ports) platform_.sockets.recover(key, numbers);
}

// The generation with interrupted output comes first, because the output of another would overwrite
// it.
void Takeover::recoverAll() {
  const std::optional<std::string> first = storage_.interruptedOutput();
  std::vector<GenerationId> others;
  for (const GenerationId& id : recorded())
    if (needsRecovery(*storage_.find(id), storage_.slot(id.name())))
      id.name() == first ? recover(id) : others.push_back(id);
  if (storage_.interruptedOutput()) {
    storage_.journal(eventAbout({}, EventKind::kLost,
                                "lines that were being written when the last shim ended are lost: "
                                "their process is unknown"));
    storage_.dropInterruptedOutput();
  }
  for (const GenerationId& id : others) recover(id);
}

Evidence Takeover::evidenceFor(const GenerationId& id) const {
  Evidence evidence{.instance = *storage_.find(id.ref),
                    .record = *storage_.find(id),
                    .now = platform_.loop.clock().wall(),
                    .boot = boot_,
                    .watched = storage_.state().watched,
                    .slot = storage_.slot(id.name())};
  const std::optional<ProcessRecord>& process = evidence.record.process;
  if (process) evidence.at_recorded_pid = driver_.inspect(process->pid, Driver::Detail::kIdentity);
  if (evidence.slot == 0 || (process && process->pid == evidence.slot)) return evidence;
  evidence.at_slot = driver_.inspect(evidence.slot, Driver::Detail::kWithMarks);
  evidence.exit_at_slot = driver_.findExit(evidence.slot);
  return evidence;
}

void Takeover::recover(const GenerationId& id) {
  const auto loaded = generations_.load(id);
  loaded ? recoverLoaded(**loaded) : recoverWithoutSpec(id, loaded.error());
}

void Takeover::recoverLoaded(Generation& generation) {
  const GenerationId& id = generation.id();
  const Recovery plan = planRecovery(evidenceFor(id), generation.spec());
  if (plan.record_earlier_exit)
    generation.post(on::EarlierExit{missedExit(generation, *generation.record().process, false)});
  if (plan.is_unrecorded)
    generation.post(on::Unrecorded{plan.newest, storage_.hasStartOf(plan.newest)});
  if (plan.process == Recovery::Process::kAdopt)
    if (auto adopted = generation.tree().adopt(plan.newest)) return generation.post(*adopted);
  const bool has_ended = plan.process != Recovery::Process::kNone;
  if (has_ended) {
    const ProcessExit exit = missedExit(generation, plan.newest, true);
    // A stop in a handover is answered before the state shows it, so this exit must start nothing.
    // A job's run keeps its result, because a job starts no further run in a handover.
    const bool is_run = generation.spec().schedule && !plan.newest.pre_start;
    const bool stays_down = storage_.find(id.ref)->in_handover &&
                            plan.then == Recovery::Then::kWait && exit.hasStatus() && !is_run;
    if (stays_down) generation.record().up = false;
    generation.post(on::MissedExit{plan.newest, exit});
    if (exit.hasStatus() && !stays_down) return;  // the restart policy has decided
  }
  if (plan.then == Recovery::Then::kStart) resume(generation, has_ended && !plan.newest.restarting);
  if (plan.then != Recovery::Then::kWait) return;
  generation.record().up = false;
  generation.record().waits = true;
  storage_.touch();
  storage_.journal(
      eventAbout(id, EventKind::kStop, whyItWaits(*storage_.find(id.ref), generation.spec())));
}

ProcessExit Takeover::missedExit(Generation& generation, const ProcessRecord& process,
                                 bool is_newest) {
  ProcessExit exit = generation.tree().clearMissed(process, is_newest);
  exit.journaled = storage_.hasExitOf(process);
  return exit;
}

void Takeover::resume(Generation& generation, bool lost_process) {
  const auto& schedule = generation.spec().schedule;
  const Result<void> valid = schedule ? checkSchedule(*schedule) : Result<void>();
  generation.post(on::Resume{lost_process, valid ? "" : valid.error().message});
}

void Takeover::recoverWithoutSpec(const GenerationId& id, const Error& why) {
  const Recovery plan = planRecoveryWithoutSpec(evidenceFor(id), why);
  const bool kills = plan.process == Recovery::Process::kKill;
  storage_.journal(eventAbout(
      id, EventKind::kFailed,
      fmt::format("cannot be started: {}{}", why.message,
                  kills ? "; its process, which nobody could look after, is ended" : "")));
  if (plan.process == Recovery::Process::kLeave) {
    unread_.insert(id);
    retry_timer_ = platform_.loop.after(kUnreadPause, [this] { retryAll(); });
  }
  if (plan.process != Recovery::Process::kLeave && storage_.isDataAbsent(id.ref)) {
    unmounted_.insert(id);
    volume_timer_ = platform_.loop.after(kVolumePoll, [this] { awaitVolumes(); });
  }
  if (!kills) return;
  driver_.killSession(plan.newest);
  storage_.setSlot(id.name(), 0);
  storage_.find(id)->process.reset();
  storage_.touch();
}

void Takeover::onLoad(Generation& generation) {
  if (unread_.erase(generation.id()) + unmounted_.erase(generation.id()) == 0) return;
  recoverLoaded(generation);
  if (generation.record().waits)
    confirm_timer_ = platform_.loop.after(kConfirmWithin, [this] { startUnconfirmed(); });
}

void Takeover::awaitVolumes() {
  for (const GenerationId& id : std::set(unmounted_))
    if (const GenerationRecord* record = storage_.find(id);
        record == nullptr || !record->up || generations_.load(id))
      unmounted_.erase(id);
  if (!unmounted_.empty())
    volume_timer_ = platform_.loop.after(kVolumePoll, [this] { awaitVolumes(); });
}

Result<void> Takeover::retry(const protocol::InstanceRef& ref) {
  Result<void> outcome;
  for (const GenerationId& id : std::set(unread_)) {
    if (id.ref != ref) continue;
    const auto loaded = generations_.load(id);
    if (loaded) continue;
    if (isSpecDamaged(loaded.error())) {
      unread_.erase(id);
      recoverWithoutSpec(id, loaded.error());
    } else {
      outcome = fail(loaded.error());
    }
  }
  return outcome;
}

void Takeover::retryAll() {
  for (const GenerationId& id : std::set(unread_)) std::ignore = retry(id.ref);
  if (unread_.empty()) return storage_.dropUnclaimed();
  retry_timer_ = platform_.loop.after(kUnreadPause, [this] { retryAll(); });
}

// Losing all masters must keep nothing down. A command may be about to replace the instance.
void Takeover::startUnconfirmed() {
  for (InstanceRecord& instance : storage_.state().instances) {
    const GenerationRecord* current = instance.find(instance.current);
    if (current == nullptr || !current->waits || instance.held || instance.in_handover) continue;
    const auto loaded = generations_.load({instance.ref, instance.current});
    if (!loaded || (*loaded)->spec().boot_waits) continue;
    const GenerationRecord& newest = instance.generations.back();
    if (generations_.atRest(instance.ref) &&
        (&newest == current || !isAboutToStart(instance, newest, platform_.loop.clock().wall())))
      resume(**loaded);
    else
      confirm_timer_ = platform_.loop.after(kConfirmPoll, [this] { startUnconfirmed(); });
  }
}

}  // namespace cctl::shim
