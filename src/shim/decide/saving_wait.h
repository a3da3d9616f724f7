// How long a stop waits for a process that has caught the signal, if no `stop.grace` is written.
//
// A signal handler alone proves nothing: a Node.js server with an open pool catches TERM, and then
// idles for ever. So the wait lasts only while there is data to save and the processes work.
#pragma once

#include "protocol/generation_spec.h"
#include "shim/decide/lifecycle_events.h"

namespace cctl::shim {

class SavingWait {
 public:
  static constexpr Millis kPoll{500};

  // `now` is the time of the stop signal.
  SavingWait(const protocol::GenerationSpec& spec, SteadyTime now);

  // Whether observe() needs SignalState::has_lasting_files now.
  bool asksForFiles(SteadyTime now) const { return !has_data_ && now >= earliest_end_; }
  void observe(const SignalState& seen, SteadyTime now);
  // The program has asked for more time, with EXTEND_TIMEOUT_USEC.
  void extend(SteadyTime until);

  bool hasData() const { return has_data_; }
  // When the processes are killed, unless they work again before then.
  SteadyTime end() const;
  // Whether a kill now may lose data.
  bool killLosesData(SteadyTime now) const;
  // The times that ran out, such as "after 42 s, the last 30 s without work".
  std::string describeEnd(SteadyTime now) const;

 private:
  bool isIdle(SteadyTime now) const { return now >= worked_at_ + longest_idle_; }

  bool is_stateful_;
  bool has_data_;
  Millis longest_idle_;
  SteadyTime began_;
  SteadyTime worked_at_;
  SteadyTime earliest_end_;
  SteadyTime latest_end_;
};

}  // namespace cctl::shim
