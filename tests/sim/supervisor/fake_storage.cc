// Keeps the orders of State and Journal. At the end of a turn the journal is written, and then the
// anchor's memory. The state file and the syncs follow later.

#include <algorithm>

#include "sim/supervisor/fakes.h"

namespace cctl::shim::sim {
namespace {

using protocol::GenerationSpec;
using protocol::InstanceRef;

constexpr Millis kDiskDelay{200};

class FakeStorage final : public Storage {
 public:
  FakeStorage(Machine& machine, EventLoop& loop)
      : machine_(machine),
        disk_(machine.disk),
        loop_(loop),
        state_(machine.anchor.state.value_or(disk_.written)) {
    if (machine.mutant != Mutant::kResumesNothing || state_.boot_id == std::to_string(machine.boot))
      return;
    for (InstanceRecord& instance : state_.instances) instance.held = true;
  }

  StateData& state() override { return state_; }
  InstanceRecord& findOrAdd(const InstanceRef& ref) override {
    if (!find(ref)) state_.instances.emplace_back().ref = ref;
    return *find(ref);
  }

  void touch() override {
    touchMemory();
    if (!write_.pending()) writeAfter(kDiskDelay);
  }

  void touchMemory() override {
    if (std::exchange(touched_, true)) return;
    afterJournal([this] {
      touched_ = false;
      remember();
    });
  }

  void remember() override {
    if (machine_.mutant != Mutant::kNoStateInAnchor) machine_.anchor.state = state_;
    machine_.afterEffect("remember");
  }

  void whenDurable(std::function<void(Result<void>)> done) override {
    touch();
    if (machine_.mutant == Mutant::kAnswersBeforeSync) return loop_.soon([done] { done({}); });
    if (waiting_.empty()) writeAfter(Millis(machine_.below(100)));
    waiting_.push_back(std::move(done));
  }

  void journal(protocol::Event event) override {
    if (unwritten_.empty()) loop_.atTurnEnd([this] { flushJournal(); });
    event.at = machine_.now();
    const Process& about = machine_.last_with_pid[event.pid];
    const uint64_t ticks = event.exit ? event.exit->start_ticks : 0;
    const bool is_older = ticks != 0 && ticks != about.ticks;
    unwritten_.push_back(
        {std::move(event), is_older ? ticks : about.ticks, is_older ? ticks : about.run});
  }

  void flushJournal() override {
    for (const Entry& entry : std::exchange(unwritten_, {})) {
      if (!disk_.full) disk_.journal.push_back(entry);
      if (disk_.full && isExit(entry)) machine_.oracle.allowLostExit(entry.run);
      const protocol::Event& event = entry.event;
      machine_.afterEffect("journal",
                           machine_.tracing
                               ? fmt::format("{} {} {}: {}", GenerationId::of(event).name(),
                                             protocol::eventName(event.kind), event.pid, event.text)
                               : "");
    }
    if (!sync_.pending())
      sync_ = loop_.after(kDiskDelay, [this] { disk_.journal_synced = disk_.journal.size(); });
  }

  bool hasStartOf(const ProcessRecord& process) override {
    return std::ranges::any_of(disk_.journal, [&](const Entry& entry) {
      return entry.event.kind == protocol::EventKind::kStart && entry.event.pid == process.pid &&
             entry.event.at >= process.started - Millis(1'000);
    });
  }

  bool hasExitOf(const ProcessRecord& process) override {
    flushJournal();
    return machine_.mutant != Mutant::kIgnoresJournal &&
           std::ranges::any_of(disk_.journal, [&](const Entry& entry) {
             const auto& exit = entry.event.exit;
             return exit && exit->pid == process.pid && exit->start_ticks == process.start_ticks;
           });
  }

  std::vector<protocol::Event> recentEvents() override {
    std::vector<protocol::Event> events;
    for (size_t i = disk_.journal_at_boot; i < disk_.journal.size(); ++i)
      events.push_back(disk_.journal[i].event);
    return events;
  }

  int slot(const std::string& name) override { return machine_.anchor.slots[name]; }
  void setSlot(const std::string& name, int pid) override {
    machine_.anchor.slots[name] = pid;
    machine_.afterEffect("slot", fmt::format("{} {}", name, pid));
  }
  bool slotsAreComplete() override { return machine_.anchor.slots_complete; }
  void markSlotsComplete() override { machine_.anchor.slots_complete = true; }

  Result<GenerationSpec> readSpec(const GenerationId& id) override {
    if (!disk_.specs.contains(id)) return fail(Code::kNotFound, "no spec");
    GenerationSpec spec = disk_.specs.at(id);
    if (machine_.mutant == Mutant::kIgnoresStateful) spec.stateful = false;
    if (machine_.mutant == Mutant::kIgnoresGuests) spec.data_of.clear();
    if (machine_.mutant == Mutant::kIgnoresDependencies) spec.needs.clear();
    if (machine_.mutant == Mutant::kNeverRestarts)
      spec.restart.when = protocol::RestartWhen::kNever;
    if (machine_.mutant == Mutant::kRunsNoJob && spec.schedule) spec.schedule->cron = "0 0 29 2 *";
    if (machine_.mutant == Mutant::kRetriesEveryJob) spec.job_retries = 1;
    if (machine_.mutant == Mutant::kIgnoresLiveness) spec.live.reset();
    return spec;
  }

  Result<void> writeFiles(const GenerationSpec& spec) override {
    CCTL_CHECK(room());
    disk_.specs[GenerationId::of(spec)] = spec;
    machine_.afterEffect("write files");
    return {};
  }
  Result<void> rewriteFiles(const GenerationSpec& spec) override { return writeFiles(spec); }
  Result<void> linkCurrent(const GenerationId&) override { return room(); }

  bool hasHandoverMark(const InstanceRef& ref) override {
    return disk_.handover_marks.contains(ref);
  }
  Result<void> setHandoverMark(const InstanceRef& ref, bool is_set) override {
    disk_.handover_marks.erase(ref);
    if (is_set) disk_.handover_marks.insert(ref);
    if (!is_set && ref.service == "db") machine_.oracle.onHandoverEnded();
    machine_.afterEffect("handover mark", ref.service);
    return {};
  }

  void discardTemporaryFiles(const GenerationId&) override {}
  void discard(const GenerationId& id) override {
    machine_.anchor.slots.erase(id.name());
    disk_.specs.erase(id);
    machine_.afterEffect("discard", id.name());
  }

  void removeInstance(const InstanceRef& ref) override {
    std::erase_if(state_.instances, [&](const InstanceRecord& one) { return one.ref == ref; });
    touch();
  }

  // The machine has no directories, logs or pipes.
  void repairSpec(const GenerationId&) override {}
  void claimDirs(const GenerationSpec&) override {}
  bool hasData(const InstanceRef&) override { return false; }
  bool isDataAbsent(const InstanceRef&) override { return false; }
  std::shared_ptr<LogFile> logOf(const InstanceRef&) override { return nullptr; }
  std::optional<std::string> interruptedOutput() override { return std::nullopt; }
  void dropInterruptedOutput() override {}
  void dropUnclaimed() override {}

 private:
  Result<void> room() const {
    return disk_.full ? fail(Code::kError, "the disk is full") : Result<void>();
  }

  void afterJournal(const EventLoop::Action& action) {
    loop_.atTurnEnd([this, action] { loop_.atTurnEnd(action); });
  }

  void writeAfter(Millis delay) {
    write_ = loop_.after(delay, [this] { afterJournal([this] { write(); }); });
  }

  // The new file's name is synced only if somebody waits for it.
  void write() {
    if (touched_) return afterJournal([this] { write(); });
    const Result<void> written = room();
    if (written) {
      disk_.written = state_;
      machine_.afterEffect("write state");
      if (!waiting_.empty() || machine_.oneIn(4)) disk_.synced = disk_.written;
    } else {
      writeAfter(5 * kDiskDelay);
    }
    for (const auto& done : std::exchange(waiting_, {}))
      loop_.soon([done, written] { done(written); });
  }

  Machine& machine_;
  Disk& disk_;
  EventLoop& loop_;
  StateData state_;
  bool touched_ = false;
  std::vector<std::function<void(Result<void>)>> waiting_;
  std::vector<Entry> unwritten_;
  Timer write_;
  Timer sync_;
};

}  // namespace

std::unique_ptr<Storage> makeFakeStorage(Machine& machine, EventLoop& loop) {
  return std::make_unique<FakeStorage>(machine, loop);
}

}  // namespace cctl::shim::sim
