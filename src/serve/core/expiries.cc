#include "serve/core/expiries.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "base/file.h"
#include "ops/core/certificate_dates.h"
#include "release/allowed_signers.h"
#include "transport/ssh_config.h"

namespace cctl::serve {
namespace {

// Something that lives for less than four times as long is due in the last quarter of its life.
constexpr Millis kLongestExpiryNotice = std::chrono::days(30);

Millis noticeFor(std::optional<WallTime> begin, WallTime end) {
  if (!begin) return kLongestExpiryNotice;
  return std::min(kLongestExpiryNotice, std::chrono::duration_cast<Millis>((end - *begin) / 4));
}

NextStep renewalStep(const std::string& do_first, const std::string& command) {
  NextStep step = ops::commandStep("Renew", command);
  step.do_first = do_first;
  return step;
}

std::optional<Expiry> readCertificateExpiry(const std::string& key, const std::string& file,
                                            const std::string& command) {
  const auto validity =
      readFile(ssh::expandTilde(file, ssh::homeDirectory())).and_then(ops::validityOfCertificate);
  if (!validity) return std::nullopt;
  return Expiry{key, "the certificate of " + key, validity->not_after,
                noticeFor(validity->not_before, validity->not_after),
                renewalStep("replace the certificate of " + key, command)};
}

std::optional<Expiry> readServeExpiry(const Inventory& inventory) {
  if (!inventory.serve.tls) return std::nullopt;
  return readCertificateExpiry("serve.tls", inventory.serve.tls->cert, "serve --install");
}

// An authority can certify any name that `by` asks for.
bool maySignOff(const SignOff& rule, const release::AllowedSigner& line) {
  const release::Signer signer{"", line.principals};
  return rule.by.empty() || line.authority ||
         std::ranges::any_of(rule.by, [&](const auto& pattern) { return signer.is(pattern); });
}

// A signer lasts as long as their last key. One who has left expires on purpose, so only the end
// of the last `count` signers matters.
std::optional<Expiry> readSignersExpiry(const SignOff& rule) {
  const auto signers = release::loadAllowedSigners(rule.allowed_signers);
  if (!signers) return std::nullopt;
  std::map<std::string, std::pair<WallTime, std::optional<WallTime>>> by_principals;  // end, begin
  for (const release::AllowedSigner& one : *signers) {
    if (!maySignOff(rule, one)) continue;
    const std::pair validity(one.valid_before.value_or(WallTime::max()), one.valid_after);
    // An authority can certify any number of people.
    for (int person = 0; person < (one.authority ? rule.count : 1); ++person) {
      auto& known = by_principals[fmt::format("{} {}", one.principals, person)];
      known = std::max(known, validity);
    }
  }
  std::vector<std::pair<WallTime, std::optional<WallTime>>> lasting;
  for (const auto& [principals, validity] : by_principals) lasting.push_back(validity);
  std::ranges::sort(lasting, std::greater<>());
  if (rule.count < 1 || std::ssize(lasting) < rule.count) return std::nullopt;
  const auto [end, begin] = lasting[static_cast<size_t>(rule.count - 1)];
  if (end == WallTime::max()) return std::nullopt;
  return Expiry{"sign_off", "a signer's key that sign_off cannot do without", end,
                noticeFor(begin, end),
                renewalStep("add a newer key to sign_off.allowed_signers", "sync")};
}

}  // namespace

std::vector<Expiry> readExpiries(const Inventory& inventory) {
  std::vector<Expiry> expiries;
  const auto add = [&](const std::optional<Expiry>& one) {
    if (one) expiries.push_back(*one);
  };
  add(readServeExpiry(inventory));
  if (inventory.registry_engine == RegistryEngine::kEtcd && !inventory.etcd->cert_file.empty())
    add(readCertificateExpiry("registry.tls", inventory.etcd->cert_file, "sync"));
  if (inventory.sign_off.required) add(readSignersExpiry(inventory.sign_off));
  return expiries;
}

std::vector<Expiry> expiriesOfTokens(const std::vector<ops::ApiToken>& tokens) {
  std::vector<Expiry> expiries;
  for (const ops::ApiToken& token : tokens)
    if (token.limits.expires && token.last_used)
      expiries.push_back({"token:" + token.name, "the token " + token.name, *token.limits.expires,
                          noticeFor(token.created, *token.limits.expires),
                          renewalStep(fmt::format("give the users of {} a new token", token.name),
                                      "token revoke " + token.name),
                          token.last_used});
  return expiries;
}

bool isUseWorthRecording(const ops::ApiToken& token, WallTime at) {
  constexpr int kRecordsPerNotice = 30;
  constexpr Millis kLeastGap = std::chrono::minutes(1);
  const std::optional<WallTime>& end = token.limits.expires;
  if (!end || !token.last_used) return end.has_value();
  return (at >= *end && *token.last_used < *end) ||
         at - *token.last_used >
             std::max(kLeastGap, noticeFor(token.created, *end) / kRecordsPerNotice);
}

ClusterProblems expiryProblems(const std::vector<Expiry>& expiries, WallTime now) {
  ClusterProblems problems;
  for (const Expiry& one : expiries) {
    if (now < one.at - one.notice || now - one.last_used.value_or(now) > one.notice) continue;
    problems.push_back(
        {.kind = ProblemKind::kExpiry,
         .critical = one.last_used.value_or(now) >= one.at,
         .text = fmt::format("{} {} at {}", one.what, now < one.at ? "expires" : "expired",
                             formatTime(one.at)),
         .next = {one.renewal},
         .item = one.name});
  }
  return problems;
}

ClusterProblems secretExpiryProblems(const ClusterSummary& summary, const ServiceName& name) {
  std::map<std::string, Expiry> earliest;  // by secret, whose value may differ by host
  for (const InstanceRow& row : summary.services.at(name).instances) {
    if (row.status == nullptr) continue;
    for (const auto& [secret, begin, end] : row.status->certificates)
      if (!earliest.contains(secret) || end < earliest.at(secret).at)
        earliest[secret] = {
            "secret:" + secret, "the certificate in its secret " + secret, end,
            noticeFor(begin, end),
            renewalStep("renew the certificate at the source of " + secret, "apply " + name.str())};
  }
  ClusterProblems problems =
      expiryProblems(std::views::values(earliest) | std::ranges::to<std::vector>(), summary.now);
  for (ClusterProblem& one : problems) one.service = name.str();
  return problems;
}

Result<void> checkServeCertificate(const Inventory& inventory, WallTime now) {
  const std::optional<Expiry> expiry = readServeExpiry(inventory);
  if (!expiry || now < expiry->at) return {};
  return fail(Code::kBadInput,
              "{} expired at {}, so no client would accept the masters; replace {}", expiry->what,
              formatTime(expiry->at), inventory.serve.tls->cert);
}

}  // namespace cctl::serve
