#include "ops/fleet/published_address.h"

#include <doctest/doctest.h>

namespace cctl::ops {

TEST_CASE("published address: the recorded one holds only while the host has it") {
  CHECK(HostAddresses{"192.0.2.1", {"192.0.2.9", "192.0.2.1"}}.recordedHolds());
  CHECK(HostAddresses{"192.0.2.1", {}}.recordedHolds());
  CHECK_FALSE(HostAddresses{"192.0.2.1", {"192.0.2.9"}}.recordedHolds());
  CHECK_FALSE(HostAddresses{"127.0.0.1", {"192.0.2.9"}}.recordedHolds());
  CHECK(HostAddresses{"127.0.0.1", {"192.0.2.9"}, true}.recordedHolds());
}

TEST_CASE("published address: a tunnel's loopback address is replaced by the main one") {
  const HostAddresses host{"192.0.2.1", {"192.0.2.9", "192.0.2.10"}};
  CHECK(host.replacement("192.0.2.10") == "192.0.2.10");
  CHECK(host.replacement("127.0.0.1") == "192.0.2.9");
  CHECK(host.replacement("") == "192.0.2.9");
}

}  // namespace cctl::ops
