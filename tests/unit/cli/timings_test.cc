#include "cli/format/timings.h"

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

namespace cctl::cli {
namespace {

TEST_CASE("timings: repeated steps are added up, and the last one counts up to now") {
  ManualClock clock;
  Timings timings(clock);
  clock.advance(Millis(10));
  for (const char* step : {"start", "stop", "start"}) {
    timings.begin(step);
    clock.advance(Millis(30));
  }
  CHECK(timings.json() == Json::parse(R"([{"step": "load", "count": 1, "ms": 10},
      {"step": "start", "count": 2, "ms": 60}, {"step": "stop", "count": 1, "ms": 30}])"));
  CHECK(timings.text().contains("60 ms    60%"));
}

}  // namespace
}  // namespace cctl::cli
