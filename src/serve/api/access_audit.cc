#include "serve/api/access_audit.h"

#include <utility>

#include "base/digest.h"
#include "model/core/utf8.h"
#include "ops/state/api_tokens.h"
#include "ops/state/audit.h"
#include "serve/api/command_runner.h"

namespace cctl::serve {
namespace {

constexpr int kMostLoggedRefusals = 100;  // of one token in an hour
constexpr size_t kLongestAuditText = 500;

ops::ChangeRecord recordOfToken(const std::string& token, std::string action, std::string request,
                                WallTime at) {
  ops::ChangeRecord record;
  record.identity = identityOfToken(token, "");
  record.action = std::move(action);
  record.command = std::move(request);
  record.began = at;
  record.id = randomHex(8);
  return record;
}

}  // namespace

void AccessAudit::noteRefusal(const std::string& token, const std::string& request,
                              const std::string& why) {
  const WallTime now = clock_.wall();
  const WallTime hour = std::chrono::floor<std::chrono::hours>(now);
  const bool has_quorum = cluster_.model().master().has_quorum;
  std::unique_lock lock(mutex_);
  Refusals& refusals = by_token_[token];
  if (refusals.hour != hour) refusals = {hour};
  const bool is_logged = refusals.count < kMostLoggedRefusals;
  if (is_logged) ++refusals.count;
  const bool is_due = has_quorum && !std::exchange(refusals.is_recorded, true);
  lock.unlock();

  const std::string what = printable(ops::withoutTypedArguments(request), kLongestAuditText);
  const std::string reason = printable(why, kLongestAuditText);
  if (is_logged) cluster_.log(fmt::format("api: refused token {}: {}: {}", token, what, reason));
  if (!is_due) return;
  ops::ChangeRecord record = recordOfToken(token, "refusal", what, now);
  record.id = sha256Hex(token + formatTime(hour)).substr(0, 16);  // the same on every master
  if (ops::appendAudit(cluster_.registers(), ops::AuditChain::kRefusals, std::move(record),
                       {ops::Ending::kFailed, reason}))
    return;
  lock.lock();
  by_token_[token].is_recorded = false;
}

void AccessAudit::noteLogin(const std::string& peer) {
  const std::string text = "the login link was used from " + peer;
  cluster_.log("api: " + text);
  if (!cluster_.model().master().has_quorum) return;
  const auto added = ops::appendAudit(
      cluster_.registers(), ops::AuditChain::kAccess,
      recordOfToken(ops::kLoginTokenName, "login", "POST /api/v1/session", clock_.wall()),
      {ops::Ending::kDone, text});
  if (!added) cluster_.log("api: the login is not in the audit: " + added.error().message);
}

}  // namespace cctl::serve
