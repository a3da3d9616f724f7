// The register data/S: which host owns the data of each stateful instance. While an instance is
// placed, its placement says that. The register keeps it beyond `retire` and a lower `count`.
#pragma once

#include <map>
#include <optional>

#include "base/clock.h"
#include "model/place/placement.h"
#include "registry/register.h"

namespace cctl::ops {

struct DataOwner {
  HostName host;
  // When the instance left its placement. Without it, an older clusterctl, which does not write
  // this register, may have moved the data since.
  std::optional<WallTime> left_at{};
  bool is_unused = false;  // the instance is placed there, but has never been ready
};
using DataOwners = std::map<int, DataOwner>;

[[nodiscard]] Result<DataOwners> readDataOwners(registry::Registers& registers,
                                                const ServiceName& service);
// The owners of other instances stay. An instance of `fresh` is unused, unless its use is recorded.
[[nodiscard]] Result<void> recordDataOwners(registry::Registers& registers, const Placement& owners,
                                            std::optional<WallTime> left_at = {},
                                            const Placement& fresh = {});
// Before a client can write there. A host that later knows nothing of the instance has lost its
// data.
[[nodiscard]] Result<void> recordDataUse(registry::Registers& registers, const Placement& ready);

}  // namespace cctl::ops
