#include "ops/masters/signer_drift.h"

#include <algorithm>
#include <vector>

#include "base/file.h"
#include "ops/core/checkout.h"
#include "ops/masters/bundle_push.h"
#include "ops/state/master_record.h"
#include "release/allowed_signers.h"

namespace cctl::ops {
namespace {

std::vector<release::AllowedSigner> unexpiredSigners(const SignOffRule& rule, WallTime now) {
  Problems invalid_lines;  // they admit nobody
  auto signers = release::parseAllowedSigners(rule.signers, "", invalid_lines);
  std::erase_if(signers, [&](const auto& one) { return one.valid_before.value_or(now) < now; });
  return signers;
}

// Empty if both rules admit the same releases.
std::string describeDrift(const SignOffRule& masters, const SignOffRule& checkout,
                          const std::set<std::string>& revoked) {
  const std::string weakening = weakeningOf(masters, checkout);
  if (revoked.empty() && weakening.empty() && weakeningOf(checkout, masters).empty()) return "";
  std::string text = "the masters trust other signers than this checkout";
  if (!revoked.empty())
    text += fmt::format(": they still accept a key of {}", fmt::join(revoked, ", "));
  else if (weakening.empty())
    text += ": their `sign_off` admits more releases";
  if (!weakening.empty())
    text += (revoked.empty() ? ": the checkout " : ", and the checkout ") + weakening;
  return text;
}

}  // namespace

std::set<std::string> revokedSigners(const SignOffRule& masters, const SignOffRule& checkout,
                                     WallTime now) {
  std::set<std::string> revoked;
  if (!masters.settings.required || !checkout.settings.required) return revoked;
  const auto kept = unexpiredSigners(checkout, now);
  for (const release::AllowedSigner& trusted : unexpiredSigners(masters, now))
    if (std::ranges::none_of(kept,
                             [&](const auto& one) { return one.key.blob == trusted.key.blob; }))
      revoked.insert(trusted.principals);
  return revoked;
}

Result<SignerDrift> findSignerDrift(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  const std::string& file = inventory.sign_off.allowed_signers;
  if (!operation.secrets.runs_sources || file.empty()) return SignerDrift();
  CCTL_TRY(const MasterRecord record, readMasterRecord(operation.registers));
  if (record.keys.empty()) return SignerDrift();
  SignOffRule checkout{inventory.sign_off, ""};
  CCTL_TRY(checkout.signers, readFile(file));
  CCTL_TRY(const Bundle bundle, fetchBundle(operation.fleet, record));
  CCTL_TRY(const SignOffRule masters, signOffOfMasters(inventory, bundle));
  const auto revoked = revokedSigners(masters, checkout, operation.runtime().wall());
  SignerDrift drift{.text = describeDrift(masters, checkout, revoked)};
  if (drift.text.empty()) return drift;
  drift.is_outdated = isLocalFileOutdated(operation, kBundledSigners, checkout.signers);
  drift.keeps_revoked_key = !revoked.empty() && !drift.is_outdated;
  return drift;
}

bool warnOfSignerDrift(Operation& operation) {
  if (operation.isCancelled()) return false;
  const Result<SignerDrift> drift = findSignerDrift(operation);
  if (!drift) {
    operation.warnOnce("", "cannot tell which signers the masters trust: " + drift.error().message);
    return false;
  }
  if (!drift->text.empty())
    operation.warnOnce("", fmt::format("{}; {}run 'clusterctl sync' and confirm", drift->text,
                                       drift->is_outdated ? "update your checkout, or " : ""));
  return drift->keeps_revoked_key;
}

}  // namespace cctl::ops
