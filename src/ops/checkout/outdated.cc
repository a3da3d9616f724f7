#include "ops/checkout/outdated.h"

namespace cctl::ops {
namespace {

// For content that the cluster has never had. A commit that is no known ancestor may be a squashed
// merge or a rebase of the running one, and a new secret is a rotation.
bool lacksChange(const CheckoutFacts& facts) {
  if (facts.part == CheckoutPart::kCode) return facts.is_behind();
  if (facts.part != CheckoutPart::kFile || facts.keys == ChangedKeys::kKept) return false;
  return (facts.keys == ChangedKeys::kSetBack && !facts.has_full_history) ||
         facts.edits_other_base();
}

}  // namespace

bool ownsChange(const CheckoutFacts& facts) {
  switch (facts.part) {
    case CheckoutPart::kFile:
      return facts.is_same_pipeline || (facts.is_same_operator && !facts.is_behind());
    case CheckoutPart::kShellSecret:
      // An operator's older shell still has the old value, whereas jobs share their variables.
      return facts.is_same_pipeline;
    case CheckoutPart::kCode:
    case CheckoutPart::kStoredSecret:
      break;
  }
  return facts.is_same_operator;
}

CheckoutVerdict judgeCheckout(const CheckoutFacts& facts) {
  using enum CheckoutVerdict;
  if (facts.content == ContentAge::kCurrent) return kApplies;
  if (facts.content == ContentAge::kNew)
    return ownsChange(facts) || facts.has_change() || !lacksChange(facts) ? kApplies : kOutdated;
  if (facts.has_change()) return kApplies;
  return ownsChange(facts) ? kUndoesOwnChange : kOutdated;
}

}  // namespace cctl::ops
