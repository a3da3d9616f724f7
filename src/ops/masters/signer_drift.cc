#include "ops/masters/signer_drift.h"

#include <algorithm>
#include <vector>

#include "base/file.h"
#include "ops/checkout/checkout.h"
#include "ops/checkout/digest_keys.h"
#include "ops/masters/bundle_push.h"
#include "ops/state/master_record.h"
#include "ops/state/superseded.h"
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

// Whether the registry records that the masters were last sent another `allowed_signers`.
Result<bool> wereOtherSignersSent(Operation& operation, const std::string& signers) {
  CCTL_TRY(const ContentMemory memory, readContentMemory(operation.registers, {}));
  const auto sent = memory.entries.find(kBundledSigners);
  if (sent == memory.entries.end()) return false;
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory.key_id));
  return key.id == memory.key_id &&
         sent->second.digest != keyedDigest(key.secret, kBundledSigners, signers);
}

// The registry has only a digest of the masters' file, so any edit may be a removal.
Result<SignerDrift> driftOfUnreachableMasters(Operation& operation, const SignOffRule& checkout) {
  CCTL_TRY(const bool differs, wereOtherSignersSent(operation, checkout.signers));
  if (!differs || !checkout.settings.required)
    return fail(Code::kUnreachable, "none of their hosts is reachable");
  const bool is_outdated = isLocalFileOutdated(operation, kBundledSigners, checkout.signers);
  return SignerDrift{
      .text =
          "the masters have another allowed_signers than this checkout, and none of their hosts "
          "is reachable: they still accept any key that you have removed",
      .is_outdated = is_outdated,
      .revoked_key = is_outdated ? RevokedKey::kNone : RevokedKey::kPossible};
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
  if (HostErrors unreachable; connectedMasters(operation.fleet, record.keys, unreachable).empty())
    return driftOfUnreachableMasters(operation, checkout);
  CCTL_TRY(const Bundle bundle, fetchBundle(operation.fleet, record));
  CCTL_TRY(const SignOffRule masters, signOffOfMasters(inventory, bundle));
  const auto revoked = revokedSigners(masters, checkout, operation.runtime().wall());
  SignerDrift drift{.text = describeDrift(masters, checkout, revoked)};
  if (drift.text.empty()) return drift;
  drift.is_outdated = isLocalFileOutdated(operation, kBundledSigners, checkout.signers);
  if (!revoked.empty() && !drift.is_outdated) drift.revoked_key = RevokedKey::kAccepted;
  return drift;
}

RevokedKey warnOfSignerDrift(Operation& operation) {
  if (operation.isCancelled()) return RevokedKey::kNone;
  const Result<SignerDrift> drift = findSignerDrift(operation);
  if (!drift) {
    operation.warnOnce("", "cannot tell which signers the masters trust: " + drift.error().message);
    return RevokedKey::kNone;
  }
  if (!drift->text.empty())
    operation.warnOnce("", fmt::format("{}; {}run 'clusterctl sync' and confirm", drift->text,
                                       drift->is_outdated ? "update your checkout, or " : ""));
  return drift->revoked_key;
}

}  // namespace cctl::ops
