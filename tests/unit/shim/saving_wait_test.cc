#include "shim/decide/saving_wait.h"

#include <doctest/doctest.h>

namespace cctl::shim {
namespace {

struct StopEnd {
  int seconds;
  bool loses_data;
  bool operator==(const StopEnd&) const = default;
};

// A process that works for the first `working` seconds of its stop, and never exits.
StopEnd endOfStop(bool stateful, bool has_files, int working, int extended = 0) {
  using std::chrono::seconds;
  protocol::GenerationSpec spec;
  spec.stateful = stateful;
  spec.saving_grace = std::chrono::minutes(5);
  const SteadyTime began = ManualClock().steady();
  SavingWait wait(spec, began);
  wait.extend(began + seconds(extended));
  for (int second = 1;; ++second) {
    const SteadyTime now = began + seconds(second);
    wait.observe(
        {.has_worked = second <= working, .has_lasting_files = has_files && wait.asksForFiles(now)},
        now);
    if (now >= wait.end()) return {second, wait.killLosesData(now)};
  }
}

TEST_CASE("a stop waits for a stateful process while it works, and for 30 s more") {
  CHECK(endOfStop(true, false, 0) == StopEnd{30, true});
  CHECK(endOfStop(true, false, 100) == StopEnd{130, true});
  CHECK(endOfStop(true, false, 1000) == StopEnd{300, true});
  CHECK(endOfStop(true, false, 0, 400) == StopEnd{400, true});
}

TEST_CASE("without `stateful`, a stop waits only for work on lasting files") {
  CHECK(endOfStop(false, false, 1000) == StopEnd{10, false});
  CHECK(endOfStop(false, true, 0) == StopEnd{10, false});
  CHECK(endOfStop(false, true, 100) == StopEnd{110, false});
  CHECK(endOfStop(false, true, 1000) == StopEnd{300, true});
}

}  // namespace
}  // namespace cctl::shim
