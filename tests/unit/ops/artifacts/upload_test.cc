#include "ops/artifacts/upload.h"

#include <doctest/doctest.h>

namespace cctl::ops {
namespace {

TEST_CASE("upload: a large push to eight hosts is compressed without a test of the link") {
  HostConnection unconnected;
  CHECK(isWorthCompressing(unconnected, 1U << 20U, {.all = 8, .at_once = 1}, nullptr).value());
  CHECK_FALSE(isWorthCompressing(unconnected, 1000, {.all = 8, .at_once = 1}, nullptr).value());
}

}  // namespace
}  // namespace cctl::ops
