#include "serve/decide/flap_damper.h"

#include <doctest/doctest.h>

namespace cctl::serve {
namespace {

TEST_CASE(
    "health: the hold doubles up to 30 s while an instance flaps, and resets when it is stable") {
  FlapDamper damper;
  Millis now{0};
  for (const int seconds : {1, 2, 4, 8, 16, 30, 30}) {
    damper.onFailing(now);
    damper.onFailing(now);  // backoff, then starting
    damper.onReady(now);
    CHECK(damper.holdLeft(now) == Millis(seconds * 1'000));
    now += Millis(5'000);
  }
  now += FlapDamper::kStableAfter;
  CHECK(damper.holdLeft(now) == Millis(0));
  damper.onFailing(now);
  CHECK(damper.holdLeft(now) == FlapDamper::kFirstHold);
}

}  // namespace
}  // namespace cctl::serve
