#include "shim/supervise/generation.h"
#include "protocol/generation_edits.h"
#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"

#include <algorithm>
#include <csignal>

namespace cctl::shim {
namespace {

template <typename... Cases>
struct ActionCases : Cases... {
  using Cases::operator()...;
};
template <typename... Cases>
ActionCases(Cases...) -> ActionCases<Cases...>;

}  // namespace

Generation::Generation(const Platform& platform, const Owner& owner, protocol::GenerationSpec spec)
    : platform_(platform),
      owner_(owner),
      id_(GenerationId::of(spec)),
      spec_(protocol::withUnsetApplied(std::move(spec))),
      secrets_(spec_.secrets),
      state_(spec_.restart, record(), platform.loop.clock().wall(),
             platform.seed + static_cast<unsigned>(std::hash<std::string>()(id_.name()))),
      tree_(platform.driver.makeTree(spec_, sink())),
      preparation_(platform.driver.makePreparation(spec_, sink())),
      health_(platform, spec_, *tree_, sink()) {}

EventSink Generation::sink() {
  return [this](LifecycleEvent event) { post(std::move(event)); };
}

void Generation::start(LifecycleEvent request, OnStarted done) {
  starters_.push_back(std::move(done));
  post(std::move(request));
}

void Generation::stop(on::Stop request, OnStopped done) {
  stoppers_.push_back(std::move(done));
  post(std::move(request));
}

void Generation::onNotification(const std::map<std::string, std::string>& message) {
  if (runsProgram()) health_.onNotification(message);
}

void Generation::rerender(protocol::GenerationSpec spec) {
  const protocol::GenerationSpec before =
      std::exchange(spec_, protocol::withUnsetApplied(std::move(spec)));
  if (hasProcess() && !record().process->needs && !spec_.read_at_start.empty() &&
      spec_.needs != before.needs) {
    record().process->needs = before.needs;
    platform_.storage.touch();
  }
  if (protocol::differsInUpdates(spec_, before)) {
    state_.backoff.setPolicy(spec_.restart);
    tree_->followSettings();
    health_.followSettings();
  }
  health_.followAddress();
  if (!spec_.read_at_start.empty()) platform_.on_state_change(id_.ref);
  for (const std::string& secret : spec_.secrets)
    if (std::ranges::count(secrets_, secret) == 0) secrets_.push_back(secret);
  owner_.on_change(*this);
}

void Generation::addImpairments(protocol::InstanceStatus& status) const {
  if (isPaused() && pause_has_turn_) status.backup_turn = protocol::RestartTurn::kGranted;
  status.killed_for_memory = tree_->lastKillForMemory();
  if (state_.phase != Phase::kReady) return;
  status.saves_at_stop = tree_->savesAtStop();
  status.backup_turn = backup_turn_;
  if (backup_turn_ != protocol::RestartTurn::kNone) status.note = "its backup waits for its turn";
  status.failing_check = health_.failingCheck();
  if (status.failing_check)
    status.failing_check->answer = redact(status.failing_check->answer, secrets_);
  status.restart_turn = health_.restartTurn();
  if (status.isRestartDue()) status.note = describeTurn(spec_, status.restart_turn);
}

void Generation::recheck(Health::RecheckDone done) {
  health_.recheck([this, done = std::move(done)](const protocol::RecheckReply& reply) {
    done({reply.passes, redact(reply.answer, secrets_)});
  });
}

void Generation::setBackupTurn(protocol::RestartTurn turn) {
  if (std::exchange(backup_turn_, turn) != turn) platform_.on_state_change(id_.ref);
}

void Generation::pause() {
  pause_has_turn_ = backup_turn_ == protocol::RestartTurn::kGranted;
  pause_ = Pause::kStopping;
  ready_before_pause_ = state_.since;
  post(on::Restart{});
}

void Generation::resume() {
  if (pause_ != Pause::kNone && std::exchange(pause_, Pause::kStarting) == Pause::kDown)
    prepare(StartCause::kRequestOrBoot);
}

void Generation::prepare(StartCause cause) {
  if (pause_ == Pause::kStopping) pause_ = Pause::kDown;
  if (pause_ == Pause::kDown) return;
  parked_.reset();
  if (owner_.access(spec_) == DataAccess::kOpen) return preparation_->begin(cause);
  preparation_->cancel();
  parked_ = cause;
  awaits_owner_ = true;
}

void Generation::park() {
  if (state_.on_schedule) return post(on::EndRun{"stopped with the owner of its data"});
  if (state_.phase == Phase::kReady && owner_.access(spec_) == DataAccess::kPaused) {
    pause_ = Pause::kStarting;
    pause_has_turn_ = false;
    ready_before_pause_ = state_.since;
  }
  awaits_owner_ = true;
  platform_.storage.journal(
      eventAbout(id_, protocol::EventKind::kStop, "stops with the owner of its data"));
  post(on::Restart{});
}

void Generation::unpark() {
  if (!parked_) return;
  if (owner_.access(spec_) != DataAccess::kClosed) return prepare(*parked_);
  // The data may stay closed for good, so no request waits for it.
  protocol::StartReply reply;
  reply.generation = id_.generation;
  reply.state = protocol::InstanceState::kStarting;
  reply.problem = "stopped with the owner of its data before it was ready";
  for (const OnStarted& done : std::exchange(starters_, {})) done(reply);
}

Situation Generation::situation() const {
  InstanceRecord& instance = *platform_.storage.find(id_.ref);
  Situation situation{.spec = spec_,
                      .secrets = secrets_,
                      .record = *instance.find(id_.generation),
                      .job = instance.job,
                      .now = platform_.loop.now(),
                      .wall = platform_.loop.clock().wall(),
                      .on_standby = instance.in_handover};
  if (!spec_.stateful && !spec_.schedule) return situation;
  if (spec_.schedule && owner_.access(spec_) != DataAccess::kOpen) situation.on_standby = true;
  for (const GenerationRecord& other : instance.generations) {
    if (other.generation == id_.generation) continue;
    if (owner_.is_in_the_way({id_.ref, other.generation}, spec_))
      situation.other_live = other.generation;
    if (other.up && other.generation == instance.current) situation.on_standby = true;
  }
  return situation;
}

void Generation::post(LifecycleEvent event) {
  queue_.push_back(std::move(event));
  if (queue_.size() > 1) return;  // an action has sent it
  for (; !queue_.empty(); queue_.pop_front()) handle(std::move(queue_.front()));
  deadline_.reset();
  if (state_.deadline)
    deadline_ =
        platform_.loop.after(std::chrono::ceil<Millis>(*state_.deadline - platform_.loop.now()),
                             [this] { post(on::Deadline{}); });
  owner_.on_change(*this);
  for (const auto& answer : std::exchange(answers_, {})) answer();
}

void Generation::handle(LifecycleEvent event) {
  if (auto* ended = std::get_if<on::MainEnded>(&event)) ended->probe_answer = health_.lastAnswer();
  if (auto* exited = std::get_if<on::Exited>(&event);
      exited && exited->exit.adopted && hasProcess())
    exited->exit.journaled = platform_.storage.hasExitOf(*record().process);
  const Phase before = state_.phase;
  Situation now = situation();
  if (mayEndProcess(event) && hasProcess()) now.signals = tree_->signalState();
  if (spec_.saving_grace > Millis(0) && !state_.isEnding() && maySignalStop(event))
    now.signals.may_save = tree_->catchesStopSignal();
  if (const auto& saving = state_.attempt.saving;
      saving && before == Phase::kStopping && std::holds_alternative<on::Deadline>(event)) {
    now.signals.has_worked = tree_->hasWorked();
    now.signals.has_lasting_files = saving->asksForFiles(now.now) && tree_->hasLastingFiles();
  }
  if (std::holds_alternative<on::Unhealthy>(event))
    now.signals.prints_stacks = tree_->jvms().canPrintStacks();
  if (state_.turn.isDue()) now.has_free_turn = owner_.has_free_turn(*this);
  Transition next = step(std::move(state_), event, now);
  state_ = std::move(next.state);
  if (!state_.start_request) pause_ = Pause::kNone;
  if (state_.atRest() || state_.on_schedule || state_.phase == Phase::kReady ||
      (state_.phase == Phase::kBackoff && !state_.awaits_data))
    awaits_owner_ = false;
  store(next);
  for (LifecycleAction& action : next.actions) perform(action);
  if (state_.phase != before) platform_.on_state_change(id_.ref);
}

void Generation::store(Transition& next) {
  InstanceRecord& instance = *platform_.storage.find(id_.ref);
  GenerationRecord& stored = *instance.find(id_.generation);
  if (stored == next.record && instance.job == next.job) return;
  stored = std::move(next.record);
  instance.job = std::move(next.job);
  next.needs_disk ? platform_.storage.touch() : platform_.storage.touchMemory();
}

void Generation::perform(LifecycleAction& action) {
  Storage& storage = platform_.storage;
  const ActionCases cases{
      [&](act::Prepare& start) { prepare(start.cause); },
      [&](act::Spawn& start) { tree_->start(start.purpose, start.arguments); },
      [&](act::Check& check) { health_.run(check.checks); },
      [&](act::Diagnose&) { post(health_.diagnose()); },
      [&](act::FollowMain& main) { followMain(main.pid); },
      [&](act::Signal& signal) {
        if (signal.number != SIGCONT) tree_->setPrintsStacks(false);
        if (!signal.main_only) return tree_->signalAll(signal.number);
        tree_->signalMain(signal.number);
      },
      [&](act::RequestStacks&) {
        tree_->setPrintsStacks(true);
        tree_->jvms().requestStacks();
      },
      [&](act::Clear& how) { tree_->clear(how); },
      [&](act::Abandon&) { tree_->abandon(); },
      [&](act::Reap&) {
        tree_->reap();
        storage.setSlot(id_.name(), 0);
      },
      [&](act::Close& how) { close(how); },
      [&](act::Journal& entry) { storage.journal(std::move(entry.event)); },
      [&](act::FlushJournal&) { storage.flushJournal(); },
      [&](act::Remember&) {
        storage.flushJournal();  // the state may have forgotten another generation's process
        storage.remember();
      },
      [&](act::Promote&) { owner_.promote(id_); },
      [&](act::AnswerStarts& answer) {
        if (!answer.reply.problem.empty()) addLikelyCauses(answer.reply);
        for (OnStarted& done : std::exchange(starters_, {}))
          answers_.emplace_back(std::bind_front(std::move(done), answer.reply));
      },
      [&](act::AnswerStops& answer) {
        for (OnStopped& done : std::exchange(stoppers_, {}))
          answers_.emplace_back(std::bind_front(std::move(done), answer));
      }};
  std::visit(cases, action);
}

void Generation::addLikelyCauses(protocol::StartReply& failed) const {
  if (const std::string denial = explainDenial(spec_, failed); !denial.empty())
    failed.problem += "; " + denial;
  for (const protocol::BlockedEndpoint& one : platform_.blocked(spec_.service))
    failed.problem += "; it " + one.text;
}

void Generation::followMain(int pid) {
  const std::optional<uint64_t> start_ticks = tree_->followMain(pid);
  if (!start_ticks)
    return post(on::Note{protocol::EventKind::kAdopt,
                         fmt::format("ignored MAINPID={}: not a process of this instance", pid)});
  platform_.storage.setSlot(id_.name(), pid);
  post(on::MainChanged{pid, *start_ticks});
}

void Generation::close(const act::Close& how) {
  parked_.reset();
  preparation_->cancel();
  tree_->close();
  if (!how.starts_again) owner_.on_rest(id_);
}

}  // namespace cctl::shim
