// Finds a program that listens, but not where its endpoint says.
#pragma once

#include <string>

#include "ops/core/operation.h"

namespace cctl::ops {

// For an endpoint whose ports are all silent: says so if the program is the cause, and what to
// change. Empty otherwise, as for an address behind NAT, which its own host may not reach.
std::string whyAddressIsDead(Operation& operation, const Manifest& manifest,
                             const Endpoint& endpoint);

}  // namespace cctl::ops
