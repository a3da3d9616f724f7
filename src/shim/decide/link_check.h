// Checks a link that a request or a stored generation names. Pure.
#pragma once

#include "base/result.h"
#include "protocol/forwarder.h"

namespace cctl::shim {

// kBadInput for a link that no manifest could give. Its `local_port` is not checked.
[[nodiscard]] Result<void> checkLink(const protocol::Link& link);

}  // namespace cctl::shim
