#include "serve/api/authenticator.h"

#include "base/digest.h"
#include "serve/core/expiries.h"

namespace cctl::serve {
namespace {

constexpr Millis kLeastRefreshGap{100};  // unknown tokens must not flood the registry
constexpr Millis kRefreshPatience{5'000};

}  // namespace

Authenticator::Authenticator(registry::Registers& registers, const Clock& clock, OnTokens on_tokens)
    : registers_(registers),
      clock_(clock),
      on_tokens_(std::move(on_tokens)),
      tokens_(fail(Code::kNoQuorum, "the registry has not answered yet")),
      refresher_([this] { refreshUntilStopped(); }) {}

Authenticator::~Authenticator() {
  stopping_.cancel();
  refresher_.join();
}

void Authenticator::refreshUntilStopped() {
  while (!stopping_.cancelled()) {
    const auto request = requested_.next();
    {
      const std::lock_guard lock(mutex_);
      ++reads_begun_;
    }
    const auto read = ops::readApiTokens(registers_);
    {
      const std::lock_guard lock(mutex_);
      ++reads_ended_;
      last_read_failed_ = !read;
      if (read) {
        tokens_.emplace();
        for (const ops::ApiToken& token : *read)
          (*tokens_)[token.digest] = {token.name, token.role, token.limits};
      } else if (const Code code = read.error().code;
                 !tokens_ || code == Code::kCorrupt || code == Code::kRefused) {
        // A value that this build cannot read may revoke any of the known tokens.
        tokens_ = fail(read.error());
      }
    }
    refreshed_.notify();
    if (read && on_tokens_) on_tokens_(*read);
    if (read) recordUses(*read);
    if (pauseFor(kLeastRefreshGap, stopping_))
      awaitToken(*request, Deadline::in(kRefreshEvery - kLeastRefreshGap), stopping_);
  }
}

// A use that cannot be recorded is dropped, because the next one says the same.
void Authenticator::recordUses(const std::vector<ops::ApiToken>& tokens) {
  std::unique_lock lock(mutex_);
  const std::map<std::string, WallTime> uses = std::exchange(uses_, {});
  lock.unlock();
  for (const ops::ApiToken& token : tokens)
    if (const auto use = uses.find(token.digest);
        use != uses.end() && isUseWorthRecording(token, use->second))
      std::ignore = ops::recordTokenUse(registers_, token, use->second);
}

std::optional<Principal> Authenticator::find(const std::string& secret) {
  const std::string digest = sha256Hex(secret);
  const std::lock_guard lock(mutex_);
  if (const auto session = sessions_.find(digest);
      session != sessions_.end() && clock_.steady() < session->second)
    return Principal{ops::kLoginTokenName, ops::TokenRole::kOperate};
  if (!tokens_ || !tokens_->contains(digest)) return std::nullopt;
  const Principal& principal = tokens_->at(digest);
  if (principal.limits.expires) uses_[digest] = clock_.wall();
  if (principal.limits.hasExpired(clock_.wall())) return std::nullopt;
  return principal;
}

Result<std::optional<Principal>> Authenticator::findFresh(const std::string& secret,
                                                          const CancelToken& cancel) {
  if (!ops::looksLikeApiToken(secret)) return std::nullopt;
  const Deadline deadline = Deadline::in(kRefreshPatience);
  std::unique_lock lock(mutex_);
  const uint64_t awaited = reads_begun_ + 1;
  requested_.notify();
  // Without a quorum no token can have been added, so a known list is final.
  for (bool waits = true; waits && reads_ended_ < awaited && !(tokens_ && last_read_failed_);) {
    const auto refreshed = refreshed_.next();
    lock.unlock();
    waits = awaitToken(*refreshed, deadline, cancel);
    lock.lock();
  }
  if (!tokens_) return fail(tokens_.error().context("cannot check the token"));
  lock.unlock();
  return find(secret);
}

std::string Authenticator::newLoginCode() {
  std::string code = randomHex(16);
  const std::lock_guard lock(mutex_);
  login_codes_.insert(sha256Hex(code));
  return code;
}

std::optional<std::string> Authenticator::logIn(const std::string& code) {
  const std::lock_guard lock(mutex_);
  if (login_codes_.erase(sha256Hex(code)) == 0) return std::nullopt;
  std::string secret = randomHex(32);
  sessions_[sha256Hex(secret)] = clock_.steady() + kSessionLifetime;
  return secret;
}

void Authenticator::logOut(const std::string& secret) {
  const std::lock_guard lock(mutex_);
  sessions_.erase(sha256Hex(secret));
}

}  // namespace cctl::serve
