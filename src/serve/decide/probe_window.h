// Limits how many probes of healthy hosts are under way at once, as TCP's congestion window does.
// Each probe starts an sshd process. Where hosts share CPUs, a burst makes the probes time out, and
// the witnesses stay unproven. The window grows while answers are prompt, and halves otherwise.
#pragma once

#include <map>
#include <utility>

#include "serve/core/cluster_model.h"

namespace cctl::serve {

class ProbeWindow {
 public:
  static constexpr size_t kSmallest = 8;
  static constexpr Millis kPrompt{200};
  // A witness that fails sends no answer at all.
  static constexpr Millis kLostAfter{1'000};

  bool isFull() const { return sent_.size() >= size_; }
  size_t underWayTo(const HostName& host) const;

  void onSent(const HostName& host, const HostName& witness, Millis now);
  void onAnswer(const HostName& host, const HostName& witness, Millis now);
  void dropLost(Millis now);
  // After a pause, earlier answers say nothing about the hosts' load.
  void startSmall() { size_ = kSmallest; }

 private:
  void shrink();

  std::multimap<HostName, std::pair<HostName, Millis>> sent_;  // by host: the witness and the time
  size_t size_ = kSmallest;
};

}  // namespace cctl::serve
