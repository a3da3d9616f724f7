#include "ops/state/cluster_release.h"

#include <doctest/doctest.h>

#include "base/version.h"
#include "ops/state/records.h"
#include "unit/ops/memory_registers.h"

namespace cctl::ops {
namespace {

Result<void> changeThroughGate(registry::Registers& registers, bool is_upgrade = false) {
  ReleaseGate gate(registers, is_upgrade);
  CCTL_CHECK(readAllDesired(gate));
  return updateDesired(gate, ServiceName("web"), [](Desired& one) { one.version += "1"; })
      .transform([](const Desired&) {});
}

TEST_CASE("cluster release: a new cluster gets this one") {
  test::MemoryRegisters registers;
  REQUIRE(changeThroughGate(registers));
  CHECK(readClusterRelease(registers).value().release == kVersion);
  CHECK(readAllDesired(registers).value().size() == 1);
  CHECK_FALSE(needsUpgrade(registers).value());
}

TEST_CASE("cluster release: only an upgrade changes an older cluster") {
  test::MemoryRegisters registers;
  REQUIRE(updateDesired(registers, ServiceName("web"), [](Desired& one) { one.version = "0"; }));
  const Error refusal = changeThroughGate(registers).error();
  CHECK(refusal.code == Code::kRefused);
  CHECK(refusal.message.contains("clusterctl bootstrap"));
  REQUIRE(changeThroughGate(registers, /*is_upgrade=*/true));
  CHECK(needsUpgrade(registers).value());
  REQUIRE(raiseClusterRelease(registers, WallTime()));
  REQUIRE(changeThroughGate(registers));
  CHECK(readDesired(registers, ServiceName("web")).value().version == "011");
}

TEST_CASE("cluster release: nothing changes a newer cluster") {
  test::MemoryRegisters registers;
  REQUIRE(registers.write(kClusterReleaseKey, 0,
                          {R"({"format":3,"release":"99.0.0","since":"2027-01-01T00:00:00Z"})"}));
  for (const bool is_upgrade : {false, true}) {
    CHECK(changeThroughGate(registers, is_upgrade).error().code == Code::kRefused);
    CHECK(ReleaseGate(registers, is_upgrade).write("lock/web", 0, {"{}"}).error().code ==
          Code::kRefused);
  }
}

}  // namespace
}  // namespace cctl::ops
