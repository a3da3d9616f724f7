#include "shim/ingress/answer_history.h"

#include <doctest/doctest.h>

namespace cctl::shim {
namespace {

TEST_CASE("answer windows: a few good requests just after many errors are a recovery") {
  AnswerWindows windows;
  windows.add({.total = 40, .errors = 40}, WallTime(Millis(1'000)));
  CHECK_FALSE(windows.hasRecovered());
  windows.add({.total = 3}, WallTime(Millis(6'000)));
  CHECK(windows.hasRecovered());
  windows.add({.errors = 3}, WallTime(Millis(11'000)));
  CHECK_FALSE(windows.hasRecovered());
}

}  // namespace
}  // namespace cctl::shim
