#include "ops/masters/sign_off_guard.h"

#include <algorithm>

#include "model/parse/flatten.h"
#include "model/parse/load.h"
#include "ops/artifacts/lost_sign_off.h"
#include "ops/core/checkout.h"
#include "release/allowed_signers.h"

namespace cctl::ops {
namespace {

constexpr char kBundledSigners[] = "files/allowed-signers";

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

Result<Bundle> guardSignOff(Operation& operation, const Bundle& current, Bundle next) {
  if (next == current) return next;
  // Only this key is taken from the masters' inventory, which a newer build may have written.
  Node cluster;
  if (Problems problems; !parseYaml(entryOrEmpty(current, kClusterFile),
                                    "the masters' cluster.yaml", cluster, problems))
    return fail(toError(problems.sorted()));
  const Node* sign_off = cluster.find("sign_off");
  if (sign_off == nullptr) return next;

  const Inventory& own = operation.inventory();
  Bundle kept = next;
  kept[kClusterFile] = writeYaml(withSignOff(own.source, *sign_off));
  kept[kBundledSigners] = entryOrEmpty(current, kBundledSigners);
  CCTL_TRY(const Inventory theirs, loadInventoryOrError(MemoryFiles(kept), "inventory"));
  const SignOffRule before{theirs.sign_off, kept[kBundledSigners]};
  const SignOffRule after{own.sign_off, entryOrEmpty(next, kBundledSigners)};
  if (!weakeningOf(after, before).empty()) warnOfLostSignOff(operation);
  const std::string how = weakeningOf(before, after);
  return how.empty() || confirmWeakening(operation, how) ? next : kept;
}

}  // namespace cctl::ops
