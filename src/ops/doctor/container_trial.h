// Asks a host to start a container as its services would, for `doctor`.
#pragma once

#include "model/config/inventory.h"
#include "ops/fleet/host_pool.h"
#include "protocol/containers.h"

namespace cctl::ops {

// Starts a trial container on the host. The reply is empty if no service with `image` may run
// there, or if the shim is too old. The container connects to one of `peers`, to which `fleet` must
// be connecting.
[[nodiscard]] Result<protocol::ContainerTrialReply> tryContainer(HostConnection& host,
                                                                 HostPool& fleet,
                                                                 const std::vector<HostName>& peers,
                                                                 const CancelToken* cancel);

}  // namespace cctl::ops
