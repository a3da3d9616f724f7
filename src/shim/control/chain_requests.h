// The requests of protocol/chain.h.
#pragma once

#include <memory>

#include "shim/control/router.h"
#include "shim/releases/kept_packs.h"

namespace cctl::shim {

void addChainRequests(Router& router, const Parts& parts, const std::shared_ptr<KeptPacks>& kept);

}  // namespace cctl::shim
