#include "serve/decide/probe_window.h"

#include <algorithm>

namespace cctl::serve {

size_t ProbeWindow::underWayTo(const HostName& host) const { return sent_.count(host); }

void ProbeWindow::onSent(const HostName& host, const HostName& witness, Millis now) {
  sent_.emplace(host, std::pair(witness, now));
}

void ProbeWindow::onAnswer(const HostName& host, const HostName& witness, Millis now) {
  const auto [first, last] = sent_.equal_range(host);
  const auto probe =
      std::find_if(first, last, [&](const auto& one) { return one.second.first == witness; });
  if (probe == last) return;
  if (now - probe->second.second <= kPrompt)
    ++size_;
  else
    shrink();
  sent_.erase(probe);
}

void ProbeWindow::dropLost(Millis now) {
  const auto is_lost = [now](const auto& one) { return now - one.second.second >= kLostAfter; };
  if (std::erase_if(sent_, is_lost) > 0) shrink();
}

void ProbeWindow::shrink() { size_ = std::max(kSmallest, size_ / 2); }

}  // namespace cctl::serve
