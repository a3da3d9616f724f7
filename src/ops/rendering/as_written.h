// Decides whether a service runs as its manifest says.
#pragma once

#include <optional>

#include "ops/core/operation.h"

namespace cctl::ops {

// Whether the deployed spec has the manifest's settings, and the deployed variables have the
// inventory's values: on `host`, or else wherever the service is placed. True if it is not
// deployed. It reads no secret's source.
[[nodiscard]] Result<bool> runsAsWritten(Operation& operation, const Inventory& inventory,
                                         const Manifest& manifest,
                                         const std::optional<HostName>& host = std::nullopt);

}  // namespace cctl::ops
