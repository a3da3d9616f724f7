// Maps bearer tokens to callers: the tokens in the registry, and those of login links.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "ops/state/api_tokens.h"
#include "serve/api/broadcast.h"

namespace cctl::serve {

struct Principal {
  std::string name;
  ops::TokenRole role = ops::TokenRole::kRead;
  ops::TokenLimits limits{};

  bool isLimitedToServices() const {
    return role == ops::TokenRole::kDeploy || !limits.services.empty() || !limits.team.empty();
  }
  bool deploysForTeam() const { return role == ops::TokenRole::kDeploy && !limits.team.empty(); }
  // Whether its rollback may bring back a privilege, such as `user: root`.
  bool mayRestorePrivilege() const {
    return limits.allow_privileged || (role == ops::TokenRole::kOperate && !isLimitedToServices());
  }
};

// Keeps a copy of the registry's tokens, so that they work without a quorum too. Thread-safe.
class Authenticator {
 public:
  static constexpr Millis kRefreshEvery{2'000};
  static constexpr Millis kSessionLifetime = std::chrono::hours(12);

  using OnTokens = std::function<void(const std::vector<ops::ApiToken>&)>;

  // `registers` and `clock` must outlive this. `on_tokens` gets each reading, on another thread.
  Authenticator(registry::Registers& registers, const Clock& clock, OnTokens on_tokens = {});
  ~Authenticator();

  // Never blocks.
  std::optional<Principal> find(const std::string& secret);
  // Reads the registry first, for a token that may have just been added. The error is the
  // registry's, if it has not been read even once.
  [[nodiscard]] Result<std::optional<Principal>> findFresh(const std::string& secret,
                                                           const CancelToken& cancel);

  std::string newLoginCode();
  // Spends a login code, and returns the secret of a new session.
  std::optional<std::string> logIn(const std::string& code);
  void logOut(const std::string& secret);

 private:
  void refreshUntilStopped();
  void recordUses(const std::vector<ops::ApiToken>& tokens);

  registry::Registers& registers_;
  const Clock& clock_;
  const OnTokens on_tokens_;
  CancelToken stopping_;
  Broadcast requested_;
  Broadcast refreshed_;

  std::mutex mutex_;  // guards what follows; secrets are kept as their digests
  Result<std::map<std::string, Principal>> tokens_;
  std::map<std::string, WallTime> uses_;  // since the last reading, also of expired tokens
  uint64_t reads_begun_ = 0;
  uint64_t reads_ended_ = 0;
  bool last_read_failed_ = false;
  std::set<std::string> login_codes_;
  std::map<std::string, SteadyTime> sessions_;  // with their expiry

  std::thread refresher_;
};

}  // namespace cctl::serve
