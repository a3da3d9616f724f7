// The supervisor's invariants. The oracle sees what happens on the fake machine, and never asks the
// supervisor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "shim/decide/generation_id.h"

namespace cctl::shim::sim {

enum class Invariant {
  kOneMain,
  kOneStateful,
  kExitOnce,
  kExitKept,
  kNoForeignSignal,
  kStopLasts,
  kNoRepeatedRun,
  kCommandDeadline,
  kAnswered,
  kProgress,
  kBackupIsWhole,
  kBackupNotRefused,
  kBackupsGoOn,
  kCurrentData,
  kBootOrder
};

// Thrown, to end the schedule.
struct Violation {
  Invariant invariant;
  std::string text;
};
void require(bool holds, Invariant invariant, const char* text);

struct Machine;
struct Process;

class Oracle {
 public:
  explicit Oracle(const Machine& machine) : machine_(machine) {}

  // `due` is the scheduled time of a job's run.
  void onSpawn(const Process& process, std::optional<WallTime> due);
  void onStartRequested(const protocol::InstanceRef& ref);
  // Call the result when the stop is acknowledged.
  std::function<void()> onStopRequested(const protocol::InstanceRef& ref);
  // The data of `db` is copied or replaced at this moment.
  void onDataReplaced();
  void onHandoverEnded() { has_data_left_ = false; }
  // The order after a boot is checked until the first request, because requests change it.
  void onBoot();
  void onRequest() { boot_.reset(); }
  void onAttempt(const GenerationId& id);
  // The process is about to send READY=1.
  void onNotifies(const Process& process) const;
  void checkCommands() const;
  // Once every process has ended.
  void checkJournal() const;

  // The losses that HACKING.md allows.
  void allowLostExit(uint64_t run) { may_lack_exit_.insert(run); }
  void allowLostStatus(uint64_t run) { may_lack_status_.insert(run); }
  void onAnchorLost();
  void onMemoryLost();

 private:
  struct Instance {
    int start_requests = 0;
    bool stopped = false;
    std::set<WallTime> job_runs;
    std::set<WallTime> retried_runs;
    // The programs of its last two attempts; 0 if one has started none, or may be forgotten.
    uint64_t previous_program = 0;
    uint64_t latest_program = 0;
  };

  struct BootHistory {
    WallTime at;
    std::vector<GenerationId> attempts{};
  };

  void checkRetry(const Process& process, WallTime due);

  const Machine& machine_;
  std::optional<BootHistory> boot_;
  std::map<protocol::InstanceRef, Instance> instances_;
  std::set<uint64_t> runs_;
  std::set<uint64_t> may_lack_exit_;
  std::set<uint64_t> may_lack_status_;
  bool has_data_left_ = false;  // it was copied in a handover, so another host may own it
};

}  // namespace cctl::shim::sim
