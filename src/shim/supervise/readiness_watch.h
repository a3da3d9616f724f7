// Repeats the readiness check of a ready instance at `health.ready.interval`. It restarts nothing.
#pragma once

#include <optional>

#include "protocol/instances.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {

class ReadinessWatch {
 public:
  // Called whenever failing() has changed. `news` is for the journal, and may be empty.
  using OnChange = std::function<void(const std::string& news)>;
  // `loop` must outlive it.
  ReadinessWatch(EventLoop& loop, ProbeTarget target, Millis interval, OnChange on_change);

  const std::optional<protocol::FailingCheck>& failing() const { return failing_; }
  // Also for an attempt that somebody else has made.
  void record(Verdict verdict, std::string answer, bool is_only_late = false);

 private:
  void attempt();
  void onAnswer(Verdict verdict, std::string answer);

  EventLoop& loop_;
  const ProbeTarget target_;
  const Millis interval_;
  const OnChange on_change_;
  std::optional<protocol::FailingCheck> failing_;
  std::unique_ptr<ProbeAttempt> attempt_;
  SteadyTime begun_{};  // of the attempt
  Timer timer_;
};

}  // namespace cctl::shim
