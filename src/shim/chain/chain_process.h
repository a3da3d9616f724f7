// The process that is this host's part of one chain (ops/artifacts/chain.h).
//
// It fetches a pack from the previous host and serves it to the next one. The file is the only
// buffer between the two, so a slow receiver holds up nobody before it. The process has no
// privileges, and only three descriptors: the pack, the listener, and a channel to the shim, which
// carries the messages of protocol/chain.h. It ends with that channel.
#pragma once

#include "base/fd.h"
#include "base/result.h"
#include "shim/os/spawn.h"

namespace cctl::shim {

struct StartedChainProcess {
  Spawned process;
  Fd channel;  // its first message must be the ChainServeRequest
};

[[nodiscard]] Result<StartedChainProcess> startChainProcess(const Fd& pack, const Fd& listener);

// The body of that process.
[[nodiscard]] Result<void> runChainProcess(Fd channel, Fd pack, Fd listener);

}  // namespace cctl::shim
