// Compares the signers that the installed masters trust with those of the checkout.
#pragma once

#include <set>
#include <string>

#include "ops/core/operation.h"
#include "ops/masters/sign_off_guard.h"

namespace cctl::ops {

// The principals of the keys that `masters` accept, and that `checkout` lacks or has let expire.
// Pure.
std::set<std::string> revokedSigners(const SignOffRule& masters, const SignOffRule& checkout,
                                     WallTime now);

struct SignerDrift {
  std::string text{};              // what differs; empty if nothing does
  bool is_outdated = false;        // the checkout has an earlier version of `allowed_signers`
  bool keeps_revoked_key = false;  // or they may; never set for an outdated checkout
};

// Finds nothing in a master, without masters, or if the checkout names no `allowed_signers`.
[[nodiscard]] Result<SignerDrift> findSignerDrift(Operation& operation);

// Warns of a difference, or that it is unknown. Returns SignerDrift::keeps_revoked_key.
bool warnOfSignerDrift(Operation& operation);

}  // namespace cctl::ops
