// Runs the lifecycle of one generation: queues its events, and performs its actions in order. It
// decides nothing.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "shim/decide/guest_rules.h"
#include "shim/decide/lifecycle.h"
#include "shim/supervise/health.h"
#include "shim/supervise/platform.h"

namespace cctl::shim {

class Generation {
 public:
  // Answers run after all actions, and may destroy the generation.
  using OnStarted = std::function<void(const protocol::StartReply&)>;
  using OnStopped = std::function<void(const act::AnswerStops&)>;
  struct Owner {
    std::function<void(const GenerationId&)> promote;
    std::function<void(const GenerationId&)> on_rest;
    // Whether that generation has a process or is launching one, and `spec` must not run beside it.
    std::function<bool(const GenerationId&, const protocol::GenerationSpec& spec)> is_in_the_way;
    std::function<void(const Generation&)> on_change;
    std::function<DataAccess(const protocol::GenerationSpec&)> access;
    std::function<bool(const Generation&)> has_free_turn;
  };

  // The references and the generation's record must outlive it.
  Generation(const Platform& platform, const Owner& owner, protocol::GenerationSpec spec);
  Generation(const Generation&) = delete;
  Generation& operator=(const Generation&) = delete;

  // `request` is Start or Restart. It is answered once the generation is ready, has failed, or was
  // stopped.
  void start(LifecycleEvent request, OnStarted done);
  // Answered once none of its processes runs.
  void stop(on::Stop request, OnStopped done);
  // Handles the event and all that it leads to, in this turn of the loop.
  void post(LifecycleEvent event);
  void onNotification(const std::map<std::string, std::string>& message);
  // The next start uses these arguments, environment and files. Its shim settings apply at once.
  void rerender(protocol::GenerationSpec spec);
  // See Health::tryProbe(). It must be ready.
  void tryProbe(const protocol::Probe& probe, Health::Trial kind, Health::TrialDone done) {
    health_.tryProbe(probe, kind, std::move(done));
  }

  // A restart that waits between the stop and the start, until resume(). If the supervisor ends
  // meanwhile, the next one completes the restart. A stop ends the pause.
  void pause();
  void resume();
  // From pause() until it is ready again, or its start has failed.
  bool isPaused() const { return pause_ != Pause::kNone && record().up; }
  bool isDownForPause() const { return pause_ == Pause::kDown; }
  // Shows in its status. A turn that is granted at pause() stays so until the pause has ended.
  void setBackupTurn(protocol::RestartTurn turn);
  WallTime readyBeforePause() const { return ready_before_pause_; }

  // Every start is parked until its access to the data of others is open. park() restarts it to get
  // there, and unpark() lets a parked start go on.
  void park();
  void unpark();
  bool isParked() const { return parked_.has_value(); }
  // From then until it is ready again, or its start has failed.
  bool awaitsOwner() const { return awaits_owner_ && record().up; }

  bool onlyRestores() const { return spec_.backup && spec_.backup->only_restores; }
  const protocol::MemberStatus* member() const { return health_.member(); }  // may be null
  void recheck(Health::RecheckDone done);
  // Adds what its checks have found while its state is `ready`.
  void addImpairments(protocol::InstanceStatus& status) const;
  bool isStandby() const { return member() != nullptr && !member()->is_primary; }

  const GenerationId& id() const { return id_; }
  const protocol::GenerationSpec& spec() const { return spec_; }
  // Also those of earlier renderings, which the process may still print.
  const std::vector<std::string>& secrets() const { return secrets_; }
  const Lifecycle& state() const { return state_; }
  GenerationRecord& record() const { return *platform_.storage.find(id_); }
  Situation situation() const;
  bool hasProcess() const { return !state_.atRest() && record().process; }
  bool runsProgram() const { return hasProcess() && !record().process->pre_start; }
  ProcessTree& tree() const { return *tree_; }
  const Preparation& preparation() const { return *preparation_; }

 private:
  enum class Pause { kNone, kStopping, kDown, kStarting };

  EventSink sink();
  void handle(LifecycleEvent event);
  void store(Transition& next);
  void perform(LifecycleAction& action);
  void prepare(StartCause cause);
  void addLikelyCauses(protocol::StartReply& failed) const;
  void followMain(int pid);
  void close(const act::Close& how);

  const Platform& platform_;
  const Owner& owner_;
  const GenerationId id_;
  protocol::GenerationSpec spec_;
  std::vector<std::string> secrets_;
  Lifecycle state_;
  const std::unique_ptr<ProcessTree> tree_;
  const std::unique_ptr<Preparation> preparation_;
  Health health_;
  Timer deadline_;
  Pause pause_ = Pause::kNone;
  WallTime ready_before_pause_{};
  protocol::RestartTurn backup_turn_ = protocol::RestartTurn::kNone;
  bool pause_has_turn_ = false;
  std::optional<StartCause> parked_;
  bool awaits_owner_ = false;
  std::list<LifecycleEvent> queue_;  // the first is being handled
  std::vector<OnStarted> starters_;
  std::vector<OnStopped> stoppers_;
  std::vector<std::function<void()>> answers_;  // that are due once the queue is empty
};

}  // namespace cctl::shim
