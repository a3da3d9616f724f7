// Chooses between NAT and pasta for a container whose manifest does not.
//
// Version 0.4.0 promised to change no firewall rule, and to show every client as one address. So a
// service that it has deployed keeps pasta, on whichever host it runs.
#pragma once

#include "ops/core/operation.h"
#include "ops/state/records.h"
#include "protocol/generation_spec.h"

namespace cctl::ops {

inline bool prefersNat(const Desired& desired) {
  return desired.prefers_nat || desired.version.empty();
}

// Chooses NAT or pasta for a rendering that is about to run. If the registry cannot be read, the
// instance keeps its present choice.
[[nodiscard]] Result<void> chooseOutbound(Operation& operation, const HostConnection& host,
                                          bool has_registry, protocol::GenerationSpec& spec);

// Asks the host to set up NAT if the container needs it, and reports the outcome. Fails if the host
// cannot, and the manifest does not allow pasta.
[[nodiscard]] Result<void> prepareOutbound(const Operation& operation, const HostConnection& host,
                                           const protocol::GenerationSpec& spec);

}  // namespace cctl::ops
