// The steps of one backup:
//
//   a dump   survey, describe, save, forget
//   files    survey, describe, save, stop it and its guests, save, start them, mark, forget
//
// Before that stop, a scheduled backup waits for its turn, and any backup runs `hooks.pre_stop`.
#pragma once

#include "protocol/backups.h"
#include "shim/decide/backup_turn.h"
#include "shim/supervise/backup_tools.h"
#include "shim/supervise/generations.h"
#include "shim/supervise/guests.h"
#include "shim/supervise/peer_count.h"

namespace cctl::shim {

class BackupRun {
 public:
  struct Order {
    GenerationId id;
    protocol::BackupRequest request;
    bool is_scheduled = false;
    protocol::BackupRecord record;
    bool keeps_all = false;  // a proof reads the repository
  };

  // The references must outlive it, and the generation must be ready. `on_change` is called when it
  // begins to wait for its turn, and at its end. It must not destroy it.
  BackupRun(const Platform& platform, Generations& generations, Guests& guests, Order order,
            std::function<void()> on_change);

  // Call it after each change of the generation.
  void follow();
  // A hook or a one-off command begins, so files no longer hold still during the stop.
  void yieldToCommand();

  // Ends a scheduled backup that waits for its turn, because a requested one takes its place.
  void yieldToRequest();
  const std::optional<WallTime>& waitsSince() const { return waits_since_; }

  // kCancelled if something else has stopped or changed the instance.
  const std::optional<Result<protocol::BackupReply>>& outcome() const { return outcome_; }
  const Order& order() const { return order_; }
  const protocol::BackupSpec& settings() const { return *spec_.backup; }
  bool hasPaused() const { return pause_ != Pause::kNotYet; }
  protocol::BackupProgress progress() const { return {stage_, task_ ? task_->bytesSoFar() : 0}; }

 private:
  enum class Pause { kNotYet, kStopping, kDown, kOver };
  using Next = void (BackupRun::*)(const BackupFindings&);

  void run(const char* stage, BackupStep step, Next next);
  void onSurveyed(const BackupFindings& found);
  void describeData(const BackupFindings& /*found*/);
  void save(const BackupFindings& described);
  [[nodiscard]] Result<void> recordLineage();
  void awaitTurn(const BackupFindings& /*found*/);
  void stopIfPeersServe(const std::vector<Endpoint>& endpoints, WallTime waits_since);
  void waitForTurn(Millis delay);
  void handOver(const BackupFindings& /*found*/);
  void pauseGuests(const Result<void>& handed_over);
  void pause();
  void onSaved(const BackupFindings& found);
  void onMarked(const BackupFindings& found);
  void removeExpired();
  void succeed(const BackupFindings& /*found*/) { end(reply_); }
  void failWith(Error error);
  void end(Result<protocol::BackupReply> outcome);
  void resume();
  bool isDisturbed() const;
  // kCancelled if it needs a stop, and that would leave a writer running or end a job's run.
  [[nodiscard]] Result<void> checkCanStopAll() const;
  bool hasSibling(const GenerationId& id) const;

  const Platform& platform_;
  Generations& generations_;
  Guests& guests_;
  const Order order_;
  const std::function<void()> on_change_;
  const protocol::GenerationSpec spec_;
  const ProcessRecord process_;
  SteadyTime began_;  // without the wait for its turn

  std::string stage_;
  Pause pause_ = Pause::kNotYet;
  Guests::Hold guests_paused_;
  bool needs_instance_ = true;
  BackupSnapshot fresh_;
  uint64_t bytes_ = 0;
  BackupSnapshots snapshots_;
  std::vector<std::string> filled_, emptied_;
  protocol::BackupReply reply_;
  std::optional<Result<protocol::BackupReply>> outcome_;
  std::unique_ptr<BackupTask> task_;
  Timer limit_;
  BackupTurn turn_;
  std::optional<WallTime> waits_since_;
  Timer turn_check_;
  std::unique_ptr<PeerCount> peers_;
  std::unique_ptr<Command> hook_;
};

}  // namespace cctl::shim
