#include "sim/supervisor/schedule.h"

#include <array>
#include <csignal>

#include "model/config/unset_keys.h"
#include "shim/supervise/backups.h"
#include "shim/supervise/guests.h"
#include "shim/supervise/supervisor.h"
#include "sim/supervisor/fake_backups.h"
#include "sim/supervisor/fakes.h"

namespace cctl::shim::sim {
namespace {

using protocol::InstanceRef;
using protocol::ProbeKind;

constexpr Millis kBusyTime{40'000};
constexpr Millis kUnattendedTime{5'000};
constexpr Millis kAnswerTime{12'000};
constexpr Millis kProgressTime{60'000};
constexpr std::array kServices = {"db", "job", "web"};

protocol::GenerationSpec randomSpec(Machine& machine, const GenerationId& id) {
  const protocol::TimedCommand command{{"command"}, kCommandTimeout};
  protocol::GenerationSpec spec;
  spec.service = id.ref.service;
  spec.generation = id.generation;
  spec.version = "1";
  spec.argv = {"program"};
  spec.stateful = spec.service == "db";
  if (machine.has_guests && !spec.stateful) spec.data_of = "db";
  // Generations of different ages can form a cycle.
  if (!spec.stateful && id.generation % 4 != 0) spec.needs = {"db", "elsewhere"};
  if (spec.stateful && id.generation % 5 == 0) spec.needs = {"job", "web"};
  spec.overlaps = machine.has_guests && spec.stateful && machine.oneIn(2);
  if (spec.stateful && !machine.oneIn(3)) spec.backup = randomBackup(machine);
  spec.start_timeout = Millis(1'500);
  spec.stop_grace = Millis(600);
  spec.stop_main_only = machine.oneIn(3);
  if (machine.oneIn(3)) spec.pre_start = command;
  if (machine.oneIn(3)) spec.check = command;
  if (machine.oneIn(5)) spec.restart.memory_above = 1 << 20;
  if (spec.service == "job") {
    spec.schedule = {.cron = "*/2 * * * * *", .timeout = Millis(3'000)};
    spec.job_retries = id.generation % 2;
    return spec;
  }
  spec.reload = command;
  if (id.generation % 2 == 0) spec.pre_stop = command;  // its backups run it
  spec.restart.backoff_max = Millis(1'000);
  spec.restart.limit_count = 4;
  spec.restart.retries_slowly = id.generation % 2 == 0;
  if (machine.oneIn(3)) spec.restart.when = static_cast<protocol::RestartWhen>(machine.below(3));
  protocol::Probe exec;
  exec.kind = ProbeKind::kExec;
  exec.argv = command.argv;
  exec.timeout = kCommandTimeout;
  if (machine.oneIn(2)) spec.ready.kind = ProbeKind::kNotify;
  if (machine.oneIn(3)) spec.ready = exec;
  if (machine.oneIn(3)) spec.live = {.probe = exec, .timeout = kCommandTimeout, .failures = 1};
  if (spec.stateful && machine.has_replica_set) {
    spec.primary_probe = "api:/primary";
    spec.ready = exec;
  } else if (spec.ready.kind == ProbeKind::kExec && machine.has_turns) {
    spec.ready.interval = Millis(500);
  }
  return spec;
}

// A master withdraws the instance at some time, and the host may run out of memory.
TurnSituation randomTurnSituation(Machine& machine, const std::string& service) {
  if (!machine.has_turns) return {};
  TurnSituation situation{.is_host_short_of_memory = machine.oneIn(20)};
  for (const int index : {0, 1}) {
    Endpoint& one = situation.endpoints.emplace_back();
    one.instance = {ServiceName(service), index};
    one.host = HostName("host1");
    if (machine.oneIn(3)) one.state = EndpointState::kUnhealthy;
  }
  return situation;
}

// One supervisor process, and the client that is connected to it.
class Session {
 public:
  explicit Session(Machine& machine) : machine_(machine) { machine.has_supervisor = true; }
  ~Session() { machine_.has_supervisor = false; }

  void resume() {
    supervisor_.resume();
    loop_.endTurn();
  }

  void turn() {
    for (auto& [pid, process] : machine_.processes) {
      if (!process.runsService() || process.notifies_at > machine_.now()) continue;
      process.notifies_at = kNever;
      machine_.oracle.onNotifies(process);
      supervisor_.onNotification(
          pid,
          {{"READY", "1"}, {"STATUS", "up"}, {"MAINPID", std::to_string(process.names_as_main)}});
    }
    loop_.childrenChanged();
    loop_.turn(Millis(0));
    if (copy_ends_at_ == kNever) return;
    machine_.oracle.onDataReplaced();
    if (machine_.now() < copy_ends_at_) return;
    copy_ends_at_ = kNever;
    copy_.reset();
  }

  void sendRandomRequest() {
    machine_.oracle.onRequest();
    const InstanceRef ref{kServices.at(static_cast<size_t>(machine_.below(kServices.size())))};
    const InstanceRecord* instance = storage_->find(ref);
    if (!instance) return deploy(ref);
    const int recent = std::max(0, instance->next_generation - 1 - machine_.below(2));
    switch (machine_.below(12)) {
      case 0:
      case 1:
        return deploy(ref);
      case 2:
      case 3:
      case 4:
        return start({ref, machine_.oneIn(2) ? recent : 0});
      case 5:
      case 6:
        return supervisor_.restart({ref, caller_, std::nullopt}, expectStart("restart", ref, 0));
      case 7:
        return stop(ref, machine_.oneIn(3));
      case 8:
        return retire({ref, recent});
      case 9:
        if (machine_.has_guests && !copy_ && machine_.oneIn(2)) return replaceData();
        return supervisor_.signal(
            {.instance = ref, .signal = SIGHUP, .caller = caller_, .reload = true},
            expect<protocol::Empty>("reload", ref));
      case 10:
        if (ref.service != "job" && machine_.has_replica_set && machine_.oneIn(2))
          return changeReplicaSet();
        if (ref.service == "db")
          return supervisor_.backups().request({ref, caller_},
                                               expect<protocol::BackupReply>("backup", ref));
        std::ignore = supervisor_.runJob({ref, caller_});
        return;
      default:
        if (machine_.oneIn(3)) supervisor_.forget({ref, caller_}, expectStop("forget", ref));
        supervisor_.status("");
    }
  }

  void stop(const InstanceRef& ref, bool in_handover) {
    supervisor_.stop({.instance = ref, .caller = caller_, .in_handover = in_handover},
                     expectStop("stop", ref));
  }

  void checkBackedUp() {
    for (const protocol::InstanceStatus& status : supervisor_.status("db"))
      checkBackups(machine_, status);
  }

  void checkAnswered() const {
    require(unanswered_.empty(), Invariant::kAnswered, "a request has no answer");
  }

 private:
  // `then` follows a successful answer.
  template <typename T>
  Supervisor::Done<T> expect(const char* what, const InstanceRef& ref,
                             std::function<void(const T&)> then = {}) {
    machine_.trace("request", fmt::format("{} {}", what, ref.service));
    unanswered_.insert(++requests_);
    return [=, this, number = requests_](const Result<T>& reply) {
      machine_.trace(
          "answer", fmt::format("{} {} {}", what, ref.service, reply ? "" : reply.error().message));
      require(unanswered_.erase(number) == 1, Invariant::kAnswered, "a request has two answers");
      if (reply && then) then(*reply);
    };
  }

  Supervisor::Done<protocol::StopReply> expectStop(const char* what, const InstanceRef& ref) {
    machine_.progress.onStopRequested({ref, 0});
    return expect<protocol::StopReply>(
        what, ref,
        [acknowledge = machine_.oracle.onStopRequested(ref)](const auto&) { acknowledge(); });
  }

  Supervisor::Done<protocol::StartReply> expectStart(const char* what, const InstanceRef& ref,
                                                     int replaces) {
    machine_.oracle.onStartRequested(ref);
    const auto on_ready = machine_.progress.onStartRequested(ref);
    return expect<protocol::StartReply>(what, ref, [=, this](const auto& reply) {
      if (reply.state != protocol::InstanceState::kReady) return;
      on_ready(reply.generation);
      if (replaces != 0) retire({ref, replaces});
    });
  }

  // As an import or a restore does.
  void replaceData() {
    machine_.trace("request", "replace the data");
    copy_ = supervisor_.guests().hold({"db"}, DataAccess::kReplaced,
                                      [this] { copy_ends_at_ = machine_.within(1'500); });
  }

  void changeReplicaSet() {
    machine_.is_standby = machine_.oneIn(3);
    int epoch = 0;
    for (const BackupSnapshot& one : machine_.repository) epoch = std::max(epoch, one.epoch);
    supervisor_.backups().load({.instance = {"db"}, .caller = caller_, .epoch = epoch + 1},
                               expect<protocol::LoadReply>("restore", {"db"}));
  }

  void start(const GenerationId& id, int replaces = 0) {
    supervisor_.start({id.ref, id.generation, caller_}, expectStart("start", id.ref, replaces));
  }

  void retire(const GenerationId& id) {
    machine_.progress.onStopRequested(id);
    supervisor_.stop(
        {.instance = id.ref, .generation = id.generation, .hold = false, .caller = caller_},
        expect<protocol::StopReply>("retire", id.ref));
  }

  void deploy(const InstanceRef& ref) {
    protocol::AllocateRequest request;
    request.instance = ref;
    supervisor_.allocate(
        request, expect<protocol::AllocateReply>("allocate", ref, [=, this](const auto& allocated) {
          const GenerationId id{ref, allocated.generation};
          if (allocated.current != 0 && machine_.oneIn(2)) retire({ref, allocated.current});
          supervisor_.prepare({randomSpec(machine_, id), caller_},
                              expect<protocol::Empty>("prepare", ref, [=, this](const auto&) {
                                start(id, allocated.current);
                              }));
        }));
  }

  Machine& machine_;
  const protocol::Caller caller_{"operator", "simulation", 1};
  int requests_ = 0;
  std::set<int> unanswered_;
  EventLoop loop_{machine_.clock};
  FdStore fds_{Fd(), Fd()};
  Sockets sockets_{fds_};
  const std::unique_ptr<Storage> storage_ = makeFakeStorage(machine_, loop_);
  const std::unique_ptr<Driver> driver_ = makeFakeDriver(machine_, loop_);
  const std::unique_ptr<BackupTools> backup_tools_ = makeFakeBackupTools(machine_, loop_);
  const Platform platform_{
      .loop = loop_,
      .storage = *storage_,
      .driver = *driver_,
      .backup_tools = *backup_tools_,
      .sockets = sockets_,
      .host = "host1",
      .advertise = "",
      .seed = static_cast<unsigned>(machine_.random()),
      .on_state_change = [](const InstanceRef&) {},
      .names_revision = [] { return uint64_t{0}; },
      .blocked = [](const std::string&) { return std::vector<protocol::BlockedEndpoint>(); },
      .missing_disk = [](const InstanceRef&) { return std::string(); },
      .turn_situation = std::bind_front(randomTurnSituation, std::ref(machine_))};
  Supervisor supervisor_{platform_};
  Guests::Hold copy_;
  WallTime copy_ends_at_ = kNever;
};

class Schedule {
 public:
  Schedule(uint64_t seed, Mutant mutant, bool traces) : machine_(seed, mutant, traces) {}

  void run() {
    pass(kBusyTime, Activity::kRequestsAndFaults);
    pass(kUnattendedTime, Activity::kFaults);
    machine_.planned.reset();
    machine_.disk.full = false;
    pass(kAnswerTime, Activity::kNone);
    session_->checkAnswered();
    session_->checkBackedUp();
    checkProgress();
    for (const char* service : kServices) session_->stop({service}, false);
    pass(kAnswerTime, Activity::kNone);
    session_->checkAnswered();
    machine_.oracle.checkJournal();
  }

 private:
  enum class Activity { kNone, kFaults, kRequestsAndFaults };

  void checkProgress() {
    const WallTime since = machine_.now();
    while (const auto stalled = machine_.progress.findStalled(since)) {
      if (machine_.now() > since + kProgressTime) throw Violation(*stalled);
      pass(kTick, Activity::kNone);
    }
  }

  void pass(Millis duration, Activity activity) {
    for (const WallTime end = machine_.now() + duration; machine_.now() < end;) {
      machine_.tick();
      if (activity != Activity::kNone) planFault();
      try {
        turn(activity == Activity::kRequestsAndFaults);
      } catch (const Death& death) {
        session_.reset();
        machine_.suffer(death.fault);
        down_until_ = machine_.within(machine_.oneIn(3) ? 2'000 : 100);
      }
      machine_.oracle.checkCommands();
    }
  }

  // Many faults follow the last one closely, and so interrupt the recovery.
  void planFault() {
    if (machine_.disk.full && machine_.oneIn(30)) {
      machine_.disk.full = false;
      machine_.trace("the disk has room");
    }
    if (machine_.planned) return;
    machine_.planned =
        machine_.oneIn(3) ? Fault::kSupervisorDies : static_cast<Fault>(machine_.below(5));
    machine_.effects_until_fault = 1 + machine_.below(machine_.oneIn(3) ? 10 : 150);
  }

  void turn(bool is_busy) {
    if (machine_.now() < down_until_) return;
    machine_.in_request = false;
    if (!session_) session_.emplace(machine_).resume();
    machine_.in_request = true;
    while (is_busy && machine_.oneIn(12)) session_->sendRandomRequest();
    machine_.in_request = false;
    session_->turn();
    if (machine_.planned == Fault::kAnchorDies && machine_.effects_until_fault <= 0)
      throw Death{*std::exchange(machine_.planned, std::nullopt)};
  }

  Machine machine_;
  std::optional<Session> session_;
  WallTime down_until_{};
};

}  // namespace

std::optional<Violation> runSchedule(uint64_t seed, Mutant mutant, bool traces) {
  try {
    Schedule(seed, mutant, traces).run();
    return std::nullopt;
  } catch (const Violation& violation) {
    return violation;
  }
}

}  // namespace cctl::shim::sim
