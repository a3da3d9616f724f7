#include <doctest/doctest.h>

#include "ops/artifacts/pack_writer.h"
#include "ops/artifacts/throttle.h"

namespace cctl::ops {
namespace {

TEST_CASE("throttle: senders queue behind each other, and idle time is not saved up") {
  ManualClock clock;
  Throttle throttle;
  CHECK(throttle.reserve(1'000'000, clock.steady()) == Millis(0));
  throttle.setRate(1'000);
  CHECK(throttle.reserve(500, clock.steady()) == Millis(0));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(500));
  clock.advance(Millis(200));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(800));
  clock.advance(Millis(60'000));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(0));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(500));
}

TEST_CASE("packs: a large file's base has its path, or its path apart from digits") {
  const auto release_of = [](const std::vector<std::string>& paths) {
    ReleaseInfo release;
    for (const std::string& path : paths)
      release.files.push_back({path, 0444, path == "small" ? 10U : 100'000U, "", ""});
    return release;
  };
  const ReleaseInfo old = release_of({"app-1.9.jar", "part1", "part2", "small"});
  const ReleaseInfo next = release_of({"app-1.10.jar", "new", "part1", "part2", "small"});
  std::vector<std::string> bases;
  for (const PackInput& input : pairWithBases(next, {0, 1, 3, 4}, &old))
    bases.push_back(input.base != nullptr ? input.base->path : "");
  CHECK(bases == std::vector<std::string>{"app-1.9.jar", "", "part2", ""});
}

}  // namespace
}  // namespace cctl::ops
