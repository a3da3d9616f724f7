// Keeps an outdated checkout from weakening `sign_off` on the installed masters.
#pragma once

#include "ops/core/operation.h"
#include "ops/masters/bundle.h"

namespace cctl::ops {

inline constexpr char kBundledSigners[] = "files/allowed-signers";

struct SignOffRule {
  SignOff settings;
  std::string signers;  // the content of `allowed_signers`
};

// How `next` may admit a release that `current` refuses; empty if it cannot. Pure.
std::string weakeningOf(const SignOffRule& current, const SignOffRule& next);

// The rule in the masters' bundle. It needs none of the checkout's local files.
[[nodiscard]] Result<SignOffRule> signOffOfMasters(const Inventory& checkout,
                                                   const Bundle& current);

// The bundle to send instead of `next`, which was made of the operation's inventory. If that would
// weaken sign-off and the operator does not confirm it, this warns, and the result has the masters'
// current rule.
[[nodiscard]] Result<Bundle> guardSignOff(Operation& operation, const Bundle& current, Bundle next);

}  // namespace cctl::ops
