// Turns probes, the watchdog, the memory watch and sd_notify(3) messages into lifecycle events.
#pragma once

#include <map>
#include <memory>

#include "protocol/recheck.h"
#include "shim/supervise/member_watch.h"
#include "shim/supervise/memory_watch.h"
#include "shim/supervise/patient_liveness.h"
#include "shim/supervise/platform.h"
#include "shim/supervise/readiness_watch.h"

namespace cctl::shim {

class Health {
 public:
  // The references must outlive it.
  Health(const Platform& platform, const protocol::GenerationSpec& spec, ProcessTree& tree,
         EventSink sink);

  // Replaces the checks in progress.
  void run(HealthChecks checks);
  // Starts the checks again if the spec was rendered for another address of the host.
  void followAddress();
  // Starts the checks of a changed spec.
  void followSettings();
  // Asks the ready process with a probe of another spec. `done` is called once, with what failed.
  enum class Trial { kReadiness, kLiveness };  // see protocol::kReadinessTrials
  using TrialDone = std::function<void(const std::optional<std::string>& failure)>;
  void tryProbe(const protocol::Probe& probe, Trial kind, TrialDone done);
  void onNotification(const std::map<std::string, std::string>& message);
  // Runs the readiness check once. `done` is called once, also if the process ends meanwhile.
  using RecheckDone = std::function<void(const protocol::RecheckReply&)>;
  void recheck(RecheckDone done);
  // What the readiness probe last saw.
  std::string lastAnswer() const { return readiness_ ? readiness_->lastAnswer() : probe_problem_; }
  on::NotReady diagnose() const;
  // Null without `primary`.
  const protocol::MemberStatus* member() const { return member_ ? &member_->status() : nullptr; }
  std::optional<protocol::FailingCheck> failingCheck() const {
    return repeated_ ? repeated_->failing() : std::nullopt;
  }
  protocol::RestartTurn restartTurn() const {
    return due_restart_ ? due_restart_->turn() : protocol::RestartTurn::kNone;
  }

 private:
  [[nodiscard]] Result<ProbeTarget> targetOf(const protocol::Probe& probe) const;
  void checkReadiness();
  void repeatReadiness();
  void answerRechecks(const protocol::RecheckReply& reply);
  void attemptTrial(Trial kind, int attempts_left);
  void endTrial(const std::optional<std::string>& failure);
  void checkLiveness();
  void failLiveness(const std::string& answer);
  bool isDrained() const { return platform_.is_drained && platform_.is_drained(spec_); }
  void checkMemory();
  void awaitTurn(uint64_t bytes);
  void report(const std::string& news);
  void checkMember();
  bool hasWatchdog() const;
  void armWatchdog(int parts);

  const Platform& platform_;
  const protocol::GenerationSpec& spec_;
  ProcessTree& tree_;
  const EventSink sink_;
  HealthChecks checks_ = HealthChecks::kNone;
  int starts_ = 0;             // that this shim has seen
  std::string address_;        // {{host.address}} in the spec that is being checked
  std::string probe_problem_;  // why the readiness probe cannot run
  std::unique_ptr<ReadinessProbe> readiness_;
  std::unique_ptr<ReadinessWatch> repeated_;
  std::vector<RecheckDone> rechecks_;  // share one attempt
  ProbeTarget recheck_target_;
  std::unique_ptr<ProbeAttempt> recheck_;
  TrialDone trial_done_;
  ProbeTarget trial_target_;
  std::unique_ptr<ProbeAttempt> trial_;
  Timer trial_timer_;
  std::unique_ptr<LivenessProbe> liveness_;
  std::unique_ptr<PatientLiveness> patient_liveness_;
  std::unique_ptr<MemoryWatch> memory_;
  std::optional<DueRestart> due_restart_;
  Timer turn_check_;
  std::unique_ptr<MemberWatch> member_;
  Timer watchdog_;
};

}  // namespace cctl::shim
