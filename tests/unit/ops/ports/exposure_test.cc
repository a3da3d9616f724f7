#include "ops/ports/exposure.h"

#include <doctest/doctest.h>

namespace cctl::ops::exposure_test {
namespace {

TEST_CASE("exposure: which addresses are public") {
  for (const char* ip : {"203.0.113.7", "172.15.0.1", "172.32.0.1", "100.128.0.1", "2001:db8::1"})
    CHECK_MESSAGE(isPublicAddress(ip), ip);
  for (const char* ip : {"10.1.2.3", "172.31.0.1", "192.168.0.1", "100.64.0.1", "169.254.1.1",
                         "127.0.0.1", "::1", "fd00::1", "fe80::1", ""})
    CHECK_FALSE_MESSAGE(isPublicAddress(ip), ip);
}

TEST_CASE("exposure: a listener counts for the addresses that it covers") {
  Manifest manifest;
  manifest.ports.push_back({"main", 5432});
  const auto exposed = [&](const char* listener, const char* other_address, int port = 5432) {
    return describeExposedPorts(manifest, {{"main", 5432}},
                                {{"10.0.0.1", other_address}, {{listener, port}}});
  };
  CHECK(exposed("0.0.0.0", "203.0.113.7").size() == 1);
  CHECK(exposed("203.0.113.7", "203.0.113.7").size() == 1);
  CHECK(exposed("::", "2001:db8::1").at(0).contains("[2001:db8::1]:5432"));
  CHECK(exposed("0.0.0.0", "2001:db8::1").empty());
  CHECK(exposed("10.0.0.1", "203.0.113.7").empty());
  CHECK(exposed("0.0.0.0", "203.0.113.7", 22).empty());
  manifest.ports[0].is_public = true;
  CHECK(exposed("0.0.0.0", "203.0.113.7").empty());
}

}  // namespace
}  // namespace cctl::ops::exposure_test
