// The two sides that are compared for each service of a command: the checkout's files, and the
// cluster's record of them. Both cover all services, so a command builds each only once.
#pragma once

#include <memory>

#include "ops/checkout/unseen_changes.h"
#include "ops/core/operation.h"
#include "ops/state/superseded.h"

namespace cctl::ops {

// filesOfCheckout() of the operation's inventory. Not for a master, whose inventory changes.
std::shared_ptr<const CheckoutFiles> ownFiles(Operation& operation);

// readContentMemory() of the inventory's files. It reads the register each time, and decodes it
// only if the revision has changed.
[[nodiscard]] Result<std::shared_ptr<const ContentMemory>> recordedFiles(Operation& operation);

}  // namespace cctl::ops
