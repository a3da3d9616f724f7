#include "serve/decide/flap_damper.h"

#include <algorithm>

namespace cctl::serve {

void FlapDamper::onFailing(Millis now) {
  if (!ready_since_ && hold_ > Millis(0)) return;
  const bool was_stable = !ready_since_ || now - *ready_since_ >= kStableAfter;
  hold_ = was_stable ? kFirstHold : std::min(hold_ * 2, kLongestHold);
  ready_since_.reset();
}

void FlapDamper::onReady(Millis now) {
  if (!ready_since_) ready_since_ = now;
}

Millis FlapDamper::holdLeft(Millis now) const {
  return ready_since_ ? std::max(Millis(0), *ready_since_ + hold_ - now) : hold_;
}

}  // namespace cctl::serve
