// Starts fake programs, which crash, hang, ignore signals, daemonize and send MAINPID. Unlike the
// real tree, this one believes every PID that it is given, so the supervisor's own decisions are
// tested.

#include <algorithm>
#include <csignal>

#include "sim/supervisor/fakes.h"

namespace cctl::shim::sim {
namespace {

using protocol::GenerationSpec;

// Runs `action` at once, or sometimes from the loop.
void nowOrLater(Machine& machine, EventLoop& loop, Timer& timer, const EventLoop::Action& action) {
  timer.reset();
  if (!machine.oneIn(4)) return action();
  timer = loop.after(Millis(machine.below(300)), action);
}

void signalService(Machine& machine, const GenerationId& id, Process& process, int number) {
  require(process.isOfService() && process.id == id, Invariant::kNoForeignSignal,
          "a foreign process is signalled");
  if (!process.runsService()) return;
  machine.signal(process, number);
  machine.afterEffect("signal", fmt::format("{} to {}", number, process.pid));
}

// Returns whether any of the run's processes is alive.
bool signalRun(Machine& machine, const GenerationId& id, uint64_t run, int number) {
  bool found = false;
  for (auto& [pid, process] : machine.processes) {
    if (process.run != run || !process.alive) continue;
    found = true;
    if (number != 0) signalService(machine, id, process, number);
  }
  return found;
}

void chooseBehavior(Machine& machine, Purpose purpose, Process& process) {
  process.ignores_signals = machine.oneIn(5);
  process.exit.exit_status = machine.oneIn(purpose == Purpose::kProgram ? 2 : 8) ? 3 : 0;
  if (!machine.oneIn(6))
    process.ends_at = machine.within(purpose == Purpose::kProgram ? 6'000 : 300);
  else if (machine.oneIn(2))
    process.hangs_at = machine.within(6'000);
  if (!machine.oneIn(8)) process.notifies_at = machine.within(400);
  if (!machine.oneIn(3)) return;
  const Process& child =
      machine.add({.role = Role::kDescendant,
                   .id = process.id,
                   .run = process.run,
                   .ignores_signals = machine.oneIn(3),
                   .ends_at = machine.oneIn(2) ? machine.within(8'000) : kNever});
  if (purpose == Purpose::kProgram && machine.oneIn(2)) process.names_as_main = child.pid;
}

class FakeCommand final : public Command {
 public:
  FakeCommand(Machine& machine, EventLoop& loop, std::optional<Millis> timeout, const Done& done,
              bool program_hangs = false)
      : machine_(machine) {
    const bool hangs = program_hangs || machine.oneIn(8);
    const Process& process =
        machine.add({.role = Role::kCommand, .ends_at = hangs ? kNever : machine.within(200)});
    pid_ = process.pid;
    ticks_ = process.ticks;
    CommandResult result;
    result.exit.exit_status = machine.oneIn(10) ? 1 : 0;
    if (hangs) result.timed_out_after = timeout;
    if (!hangs || timeout)
      end_ = loop.after(hangs ? *timeout : process.ends_at - machine.now(),
                        [this, hangs, done, result] {
                          if (hangs) kill();
                          done(result);
                        });
    machine.afterEffect("command");
  }

  ~FakeCommand() override { kill(); }

 private:
  void kill() {
    if (Process* process = machine_.find(pid_, ticks_); process && machine_.has_supervisor)
      machine_.signal(*process, SIGKILL);
  }

  Machine& machine_;
  int pid_ = 0;
  uint64_t ticks_ = 0;
  Timer end_;
};

class FakePreparation final : public Preparation {
 public:
  FakePreparation(Machine& machine, EventLoop& loop, GenerationId id, EventSink sink)
      : machine_(machine), loop_(loop), id_(std::move(id)), sink_(std::move(sink)) {}

  void begin(StartCause cause) override {
    machine_.progress.onAttempt(id_);
    machine_.oracle.onAttempt(id_);
    machine_.due_runs.erase(id_);
    if (cause == StartCause::kJobRun && !machine_.in_request)
      machine_.due_runs[id_] = machine_.now() - machine_.now().time_since_epoch() % kJobPeriod;
    if (cause == StartCause::kCrash && machine_.oneIn(20))
      late_check_ = loop_.after(Millis(machine_.below(1'000)),
                                [this] { sink_(on::ReleaseAltered{"altered"}); });
    nowOrLater(machine_, loop_, end_, [this] {
      if (machine_.disk.specs.at(id_).stateful && machine_.now() < machine_.disk.data_mounted_at)
        return sink_(on::StartFailed{.problem = "its data is absent", .lacks_data = true});
      machine_.oneIn(20) ? sink_(on::StartFailed{"port taken", {"http"}}) : sink_(on::Prepared{});
    });
  }
  void cancel() override {
    end_.reset();
    late_check_.reset();
  }
  Result<void> predict() const override { return {}; }

 private:
  Machine& machine_;
  EventLoop& loop_;
  const GenerationId id_;
  const EventSink sink_;
  Timer end_;
  Timer late_check_;
};

class FakeTree final : public ProcessTree {
 public:
  FakeTree(Machine& machine, EventLoop& loop, GenerationId id, EventSink sink)
      : machine_(machine), loop_(loop), id_(std::move(id)), sink_(std::move(sink)) {}

  void start(Purpose purpose, const std::vector<std::string>& /*arguments*/) override {
    nowOrLater(machine_, loop_, start_, [this, purpose] { launch(purpose); });
  }

  std::optional<on::Adopted> adopt(const ProcessRecord& process) override {
    watch(machine_.processes.at(process.pid));
    return on::Adopted{process, machine_.now() - process.started};
  }

  // As on a host, all runs share a tag, and only the environment shows an older one's first PID.
  ProcessExit clearMissed(const ProcessRecord& process, bool is_newest) override {
    const uint64_t run = machine_.last_with_pid[process.pid].run;
    for (auto& [pid, left] : machine_.processes)
      if (left.id == id_ && (is_newest || left.run == run))
        signalService(machine_, id_, left, SIGKILL);
    return exitOf(process.pid, process.start_ticks);
  }

  std::optional<uint64_t> followMain(int pid) override {
    Process* named = machine_.find(pid);
    if (!named || named->run != main_.run) return std::nullopt;
    if (Process* first = machine_.find(main_.pid, main_.ticks)) first->parent = Parent::kOther;
    machine_.oracle.allowLostStatus(main_.run);  // no process of the shim is its parent
    named->became_main = true;
    watch(*named);
    return named->ticks;
  }

  bool signalMain(int signal) override {
    Process* main = machine_.find(main_.pid, main_.ticks);
    if (main) signalService(machine_, id_, *main, signal);
    return main != nullptr;
  }
  void signalAll(int signal) override {
    if (signal != SIGKILL || machine_.mutant != Mutant::kNoSigkill)
      signalRun(machine_, id_, main_.run, signal);
  }

  void clear(const act::Clear& how) override {
    if (!signalRun(machine_, id_, main_.run, how.group_has_it ? 0 : how.signal)) return abandon();
    watch_ = loop_.watchChildren([this](uint32_t) { clear({.signal = 0}); });
  }
  void abandon() override { sink_(on::Exited{exitOf(main_.pid, main_.ticks)}); }

  void reap() override {
    watch_.reset();
    const Process main = std::exchange(main_, {});
    if (main.parent != Parent::kSupervisor) return;
    const auto reap_it = [&machine = machine_, pid = main.pid] {
      machine.reap(pid);
      machine.afterEffect("reap", std::to_string(pid));
    };
    machine_.mutant == Mutant::kReapsFirst ? reap_it() : loop_.atTurnEnd(reap_it);
  }

  void close() override { start_.reset(); }

  Result<CommandStarter> planInside(Purpose, const std::vector<std::string>&) override {
    return [&machine = machine_, &loop = loop_, hangs_at = main_.hangs_at](
               std::optional<Millis> timeout, const Command::Done& done) {
      return std::make_unique<FakeCommand>(machine, loop, timeout, done, hangs_at <= machine.now());
    };
  }

  // The only HTTP probe asks for the role, and the machine has no sockets.
  void aim(ProbeTarget& target) const override {
    if (target.probe.kind != protocol::ProbeKind::kHttp) return;
    target.probe.kind = protocol::ProbeKind::kExec;
    target.command = [this](std::optional<Millis> /*timeout*/, const Command::Done& done) {
      return std::make_unique<FakeCommand>(machine_, loop_, kCommandTimeout,
                                           [this, done](const CommandResult&) {
                                             CommandResult role;
                                             role.exit.exit_status = machine_.is_standby ? 1 : 0;
                                             done(role);
                                           });
    };
  }

  bool contains(const Sender& sender) const override {
    return sender.tag != 0 && sender.tag == main_.run;
  }
  int programPid() const override { return main_.pid; }
  uint64_t residentBytes() const override { return machine_.oneIn(10) ? UINT64_MAX : 0; }

  // The machine has no output, ports or usage.
  void flushOutput() override {}
  bool hasForeignListener(int) const override { return false; }
  Taker takerOf(const protocol::Probe&, const std::string&, int) const override {
    return Taker::kService;
  }
  void addUsage(protocol::InstanceStatus&) const override {}

 private:
  void launch(Purpose purpose) {
    if (machine_.oneIn(30)) return sink_(on::StartFailed{"cannot execute it"});
    Process& process =
        machine_.add({.role = purpose == Purpose::kPreStart ? Role::kPreStart : Role::kProgram,
                      .id = id_,
                      .parent = Parent::kSupervisor});
    if (machine_.mutant != Mutant::kNoPidSlot) machine_.anchor.slots[id_.name()] = process.pid;
    machine_.trace("spawn", fmt::format("{} {} #{}", id_.name(), process.pid, process.ticks));
    const bool is_due = purpose == Purpose::kJob && machine_.due_runs.contains(id_);
    machine_.oracle.onSpawn(process,
                            is_due ? std::optional(machine_.due_runs.at(id_)) : std::nullopt);
    chooseBehavior(machine_, purpose, process);
    watch(process);
    machine_.afterEffect("exec");
    sink_(on::Spawned{{process.pid, process.ticks, process.started}});
  }

  void watch(const Process& process) {
    main_ = process;
    watch_ = loop_.watchChildren([this](uint32_t) {
      if (const Process* main = machine_.find(main_.pid, main_.ticks); main && main->alive) return;
      watch_.reset();
      sink_(on::MainEnded{});
    });
  }

  ProcessExit exitOf(int pid, uint64_t ticks) const {
    const auto& logged = machine_.anchor.exits;
    if (const Process* zombie = machine_.find(pid, ticks); zombie && !zombie->alive)
      return {.report = zombie->exit, .adopted = zombie->parent != Parent::kSupervisor};
    const auto found = std::ranges::find(logged, ticks, &Process::ticks);
    return {.report = found == logged.end() ? protocol::ExitReport() : found->exit,
            .adopted = true};
  }

  Machine& machine_;
  EventLoop& loop_;
  const GenerationId id_;
  const EventSink sink_;
  Process main_;  // as it was when it became the main process
  Timer start_;
  Watch watch_;
};

class FakeDriver final : public Driver {
 public:
  FakeDriver(Machine& machine, EventLoop& loop) : machine_(machine), loop_(loop) {}

  std::unique_ptr<ProcessTree> makeTree(const GenerationSpec& spec, EventSink sink) override {
    return std::make_unique<FakeTree>(machine_, loop_, GenerationId::of(spec), std::move(sink));
  }
  std::unique_ptr<Preparation> makePreparation(const GenerationSpec& spec,
                                               EventSink sink) override {
    return std::make_unique<FakePreparation>(machine_, loop_, GenerationId::of(spec),
                                             std::move(sink));
  }
  Result<std::unique_ptr<Command>> startCheck(const GenerationSpec& spec, Files,
                                              Command::Done done) override {
    return std::make_unique<FakeCommand>(machine_, loop_, spec.check->timeout, done);
  }

  std::string bootId() override { return std::to_string(machine_.boot); }
  Sender sender(int pid, Detail) override {
    return {.pid = pid, .tag = machine_.processes.at(pid).run};
  }

  std::optional<SeenProcess> inspect(int pid, Detail) override {
    const Process* process = machine_.find(pid);
    if (!process) return std::nullopt;
    SeenProcess seen{pid, process->ticks, process->started, process->alive};
    if (machine_.mutant == Mutant::kTrustsPid) seen.start_ticks = machine_.last_with_pid[pid].ticks;
    seen.unnamed_child = !process->alive && process->parent != Parent::kOther;
    if (!process->alive || !process->isOfService()) return seen;
    seen.name = process->id.name();
    seen.pre_start = process->role == Role::kPreStart;
    return seen;
  }

  std::optional<SeenProcess> findExit(int pid) override {
    std::optional<SeenProcess> newest;
    for (const Process& exit : machine_.anchor.exits)
      if (exit.pid == pid) newest = SeenProcess{pid, exit.ticks, exit.started};
    return newest;
  }

  ProcessScan scan() override {
    ProcessScan found;
    std::set<uint64_t> alive;
    for (const auto& [pid, process] : machine_.processes)
      if (process.runsService()) alive.insert(process.ticks);
    for (const auto& [pid, process] : machine_.processes) {
      if (!process.runsService()) continue;
      if (process.ticks == process.run) found.mains.push_back(*inspect(pid, Detail::kWithMarks));
      if (!alive.contains(process.run)) found.orphans.push_back(*inspect(pid, Detail::kWithMarks));
    }
    return found;
  }

  void kill(const SeenProcess& seen) override {
    Process& process = machine_.processes.at(seen.pid);
    signalService(machine_, process.id, process, SIGKILL);
  }

  void killSession(const ProcessRecord& record) override {
    const Process& process = machine_.processes.at(record.pid);
    signalRun(machine_, process.id, process.run, SIGKILL);
  }

 private:
  Machine& machine_;
  EventLoop& loop_;
};

}  // namespace

std::unique_ptr<Driver> makeFakeDriver(Machine& machine, EventLoop& loop) {
  return std::make_unique<FakeDriver>(machine, loop);
}

}  // namespace cctl::shim::sim
