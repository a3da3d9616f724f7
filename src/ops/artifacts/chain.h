// Has hosts pass a release on to each other, so that no machine sends much more than one copy.
//
// 1. The hosts that lack the release are grouped by their nearest old version. Each group has one
//    pack and one *chain*.
// 2. An ordinary push to the first host finds out which pack that is (chained_push.h).
// 3. The command directs the chain over its SSH sessions (chain_run.h). chain_order.h decides who
//    fetches from whom, and shim/chain/ moves the bytes.
// 4. A chain only fills the file from which an upload resumes. Each host then gets an ordinary
//    push, which finds nothing left to send, has the pack's SHA-256 checked, and installs it.
#pragma once

#include <vector>

#include "ops/artifacts/chain_run.h"

namespace cctl::ops {

// Calls `install` for some of the hosts, and updates `holder`. It cannot fail: the
// caller brings the release to the others. It does nothing if a chain would save less than 2 MiB.
void spreadInChains(Operation& operation, const ReleaseSource& release,
                    ReleaseSource::Holder& holder, const Pusher& pusher,
                    const std::vector<HostConnection*>& hosts, const ChainStaging& staging);

}  // namespace cctl::ops
