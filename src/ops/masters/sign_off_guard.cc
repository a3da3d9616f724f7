#include "ops/masters/sign_off_guard.h"

#include <algorithm>
#include <optional>

#include "model/parse/flatten.h"
#include "model/parse/load.h"
#include "ops/artifacts/lost_sign_off.h"
#include "ops/checkout/checkout.h"
#include "release/allowed_signers.h"

namespace cctl::ops {
namespace {

bool coversSigner(const release::AllowedSigner& known, const release::AllowedSigner& next) {
  return known.key.blob == next.key.blob && known.principals == next.principals &&
         known.authority == next.authority && (!known.purpose || known.purpose == next.purpose) &&
         known.valid_after.value_or(WallTime::min()) <=
             next.valid_after.value_or(WallTime::min()) &&
         known.valid_before.value_or(WallTime::max()) >=
             next.valid_before.value_or(WallTime::max());
}

bool widensPatterns(const std::vector<std::string>& current, const std::vector<std::string>& next) {
  const auto is_new = [&](const std::string& one) { return std::ranges::count(current, one) == 0; };
  return !current.empty() && (next.empty() || std::ranges::any_of(next, is_new));
}

std::string entryOrEmpty(const Bundle& bundle, const std::string& name) {
  return bundle.contains(name) ? bundle.at(name) : "";
}

Node withSignOff(const Node& cluster, const Node& sign_off) {
  Node::Map members = cluster.members();
  std::erase_if(members, [](const Node::Member& member) { return member.key == "sign_off"; });
  members.push_back({"sign_off", sign_off.where(), sign_off});
  return {cluster.where(), std::move(members)};
}

// `bundle`, which has the checkout's inventory, with the masters' rule. Only that key is taken from
// their inventory, which a newer build may have written. Nullopt if they have no rule.
Result<std::optional<Bundle>> withRuleOfMasters(const Inventory& checkout, const Bundle& current,
                                                Bundle bundle) {
  Node cluster;
  if (Problems problems; !parseYaml(entryOrEmpty(current, kClusterFile),
                                    "the masters' cluster.yaml", cluster, problems))
    return fail(toError(problems.sorted()));
  const Node* sign_off = cluster.find("sign_off");
  if (sign_off == nullptr) return std::nullopt;
  bundle[kClusterFile] = writeYaml(withSignOff(checkout.source, *sign_off));
  bundle[kBundledSigners] = entryOrEmpty(current, kBundledSigners);
  return bundle;
}

Result<SignOffRule> ruleOfBundle(const Bundle& bundle) {
  CCTL_TRY(const Inventory inventory, loadInventoryOrError(MemoryFiles(bundle), "inventory"));
  return SignOffRule{inventory.sign_off, entryOrEmpty(bundle, kBundledSigners)};
}

// A command asks, or warns, only once.
bool confirmWeakening(Operation& operation, const std::string& how) {
  const std::string change = "would weaken the masters' sign_off: it " + how;
  if (!operation.reported->isNew(change)) return false;
  if (operation.confirm_sign_off &&
      operation.confirm_sign_off("This inventory " + change + ". Go on?")) {
    operation.events.warning("", "the masters get a weaker sign_off, as confirmed: it " + how);
    return true;
  }
  operation.events.warning("", "this inventory " + change +
                                   ". They keep theirs; update your checkout, or confirm the "
                                   "change with 'clusterctl sync --yes'");
  return false;
}

}  // namespace

std::string weakeningOf(const SignOffRule& current, const SignOffRule& next) {
  if (!current.settings.required) return "";
  if (!next.settings.required) return "requires no signature";
  if (next.settings.count < current.settings.count)
    return fmt::format("lowers `count` from {} to {}", current.settings.count, next.settings.count);
  if (widensPatterns(current.settings.by, next.settings.by)) return "widens `by`";
  Problems invalid_lines;  // they admit nobody
  const auto known = release::parseAllowedSigners(current.signers, "", invalid_lines);
  for (const auto& signer : release::parseAllowedSigners(next.signers, "", invalid_lines))
    if (std::ranges::none_of(known, [&](const auto& one) { return coversSigner(one, signer); }))
      return "adds or extends a key of " + signer.principals;
  return "";
}

Result<SignOffRule> signOffOfMasters(const Inventory& checkout, const Bundle& current) {
  CCTL_TRY(const auto bundle, withRuleOfMasters(checkout, current, filesOfCheckout(checkout)));
  return bundle ? ruleOfBundle(*bundle) : SignOffRule();
}

Result<Bundle> guardSignOff(Operation& operation, const Bundle& current, Bundle next) {
  if (next == current) return next;
  const Inventory& own = operation.inventory();
  CCTL_TRY(const auto kept, withRuleOfMasters(own, current, next));
  if (!kept) return next;
  CCTL_TRY(const SignOffRule before, ruleOfBundle(*kept));
  const SignOffRule after{own.sign_off, entryOrEmpty(next, kBundledSigners)};
  if (!weakeningOf(after, before).empty()) warnOfLostSignOff(operation);
  const std::string how = weakeningOf(before, after);
  return how.empty() || confirmWeakening(operation, how) ? next : *kept;
}

}  // namespace cctl::ops
