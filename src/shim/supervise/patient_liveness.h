// The liveness check of a manifest that sets no `timeout`. Slow is not dead: a late answer counts,
// and so does a server that is working off its accept queue. Each interval without an answer is one
// failure.
#pragma once

#include "shim/os/accept_queue.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {

class PatientLiveness {
 public:
  struct Periods {
    Millis interval{5'000};
    int failures = 6;
    bool operator==(const Periods&) const = default;
  };

  using ReadQueue = std::function<AcceptQueue()>;
  // `loop` must outlive it. `on_change` may destroy it.
  // With `is_on_trial`, three quick failures suffice until it has passed once. A rollout thus sees
  // a check that can never pass.
  PatientLiveness(EventLoop& loop, ProbeTarget target, Periods periods, ReadQueue read_queue,
                  LivenessProbe::OnChange on_change, bool is_on_trial = false);

 private:
  void attempt();
  void watchQueue();
  void onAnswer(Verdict verdict, const std::string& answer);

  EventLoop& loop_;
  ProbeTarget target_;
  const Periods periods_;
  const ReadQueue read_queue_;
  const LivenessProbe::OnChange on_change_;
  bool is_on_trial_;
  std::unique_ptr<ProbeAttempt> attempt_;
  SteadyTime begun_{};
  Timer timer_;
  int failed_ = 0;                    // in a row
  std::optional<AcceptQueue> queue_;  // at the last look during this attempt
  bool has_worked_ = false;           // during this attempt
};

}  // namespace cctl::shim
