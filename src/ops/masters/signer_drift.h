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

// Whether the masters accept a key that the checkout has removed.
enum class RevokedKey {
  kNone,
  kPossible,  // the file was edited, and none of their hosts is reachable
  kAccepted,
};

struct SignerDrift {
  std::string text{};        // what differs; empty if nothing does
  bool is_outdated = false;  // the checkout has an earlier version of `allowed_signers`
  RevokedKey revoked_key = RevokedKey::kNone;  // always kNone for an outdated checkout
};

// Finds nothing in a master, without masters, or if the checkout names no `allowed_signers`.
[[nodiscard]] Result<SignerDrift> findSignerDrift(Operation& operation);

// Warns of a difference, or that it is unknown. Returns SignerDrift::revoked_key.
RevokedKey warnOfSignerDrift(Operation& operation);

}  // namespace cctl::ops
