// One clusterctl command line in a simulated world. It runs on a stack of its own, and returns
// control whenever simulated time has to pass, so several commands interleave without threads.
#pragma once

#include <ucontext.h>

#include "base/fd.h"
#include "cli/backend.h"
#include "sim/cluster/fibers.h"
#include "sim/ops/process.h"

namespace cctl::opsim {

struct JobOptions {
  std::vector<std::string> arguments;
  std::string ci_job;
  // The job is held before this step (from 1; 0: none) of those with this name (empty: any).
  int hold_at = 0;
  std::string hold_name;
  RunOptions run;
  // If set, the work for several hosts runs on these side by side. Such a job must not be killed.
  Fibers* lanes = nullptr;
};

// A standard stream of a job, kept in memory.
class CapturedStream {
 public:
  CapturedStream();
  int fd() const { return file_.get(); }
  bool hasMore() const;
  std::string takeMore();

 private:
  Fd file_;
  off_t taken_ = 0;
};

class Job final : private cli::Backend {
 public:
  Job(World& world, JobOptions options);

  // Runs the command until it next waits, or ends.
  void resume();
  // SIGKILL, SIGINT, SIGSTOP or SIGCONT.
  void signal(int number);
  void release() { held_ = false; }

  bool isRunnable() const { return !exit_code_ && !suspended_; }
  Millis wakesAt() const { return wakes_at_; }
  bool isHeld() const { return held_; }
  std::optional<int> exitCode() const { return exit_code_; }  // negative: the signal that ended it
  const std::vector<std::string>& steps() const { return steps_; }
  std::vector<std::string> violations() const;

  CapturedStream out;
  CapturedStream err;

 private:
  Result<std::shared_ptr<ops::HostPool>> hosts(const Inventory& inventory, ops::EventSink& events,
                                               const CancelToken* cancel, bool looks_only) override;
  registry::Registers& registers() override { return *processes_.back(); }
  ops::Identity identity() override { return identity_; }
  ops::SafetyRules rules() const override { return options_.run.rules; }

  static void enter();
  void onStep(std::string_view step);
  void waitUntil(Millis time);
  bool runInLanes(size_t count, size_t at_once, const std::function<void(size_t)>& work);

  World& world_;
  JobOptions options_;
  ops::Identity identity_;
  CancelToken cancel_;
  std::vector<std::shared_ptr<OpenProcess>> processes_;  // `play` has one for each step
  std::vector<std::string> steps_;
  std::optional<int> exit_code_;
  Millis wakes_at_;
  bool held_ = false;
  bool suspended_ = false;
  std::unique_ptr<char[]> stack_;
  ucontext_t own_{};
  ucontext_t caller_{};
};

}  // namespace cctl::opsim
