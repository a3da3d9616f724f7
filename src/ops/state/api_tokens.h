// The access tokens of the HTTP API. Only their digests are stored. Those with an expiry or with
// services are in the register `limited-tokens`, because a 0.2.0 master would ignore their limits.
// The others are in `tokens`.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "registry/register.h"

namespace cctl::ops {

enum class TokenRole { kRead, kOperate, kDeploy };
std::string_view tokenRoleName(TokenRole role);
std::optional<TokenRole> tokenRoleFromName(std::string_view name);

struct TokenLimits {
  std::optional<WallTime> expires{};
  // For kDeploy.
  std::set<std::string> services{};  // or applications
  bool allow_privileged = false;
  bool settings = false;  // its jobs deploy their own manifest

  bool hasExpired(WallTime now) const { return expires && *expires <= now; }
};

// Reserved for browsers that logged in with a master's link.
inline constexpr const char* kLoginTokenName = "login-link";

struct ApiToken {
  std::string name;
  TokenRole role = TokenRole::kRead;
  std::string digest;  // SHA-256 of the secret, which is random and needs no salt
  WallTime created{};
  std::string created_by;
  TokenLimits limits{};
  std::optional<WallTime> last_used{};  // roughly; recorded only if it has an expiry

  bool isLimited() const { return role == TokenRole::kDeploy || limits.expires; }
};

std::string newApiTokenSecret();
bool looksLikeApiToken(std::string_view secret);
// kUsage for an invalid or reserved name.
[[nodiscard]] Result<void> checkApiTokenName(const std::string& name);

// In the order of their creation.
[[nodiscard]] Result<std::vector<ApiToken>> readApiTokens(registry::Registers& registers);
// Only those that can have an expiry. It takes one read.
[[nodiscard]] Result<std::vector<ApiToken>> readLimitedTokens(registry::Registers& registers);
// Does nothing if the token is gone.
[[nodiscard]] Result<void> recordTokenUse(registry::Registers& registers, const std::string& digest,
                                          WallTime at);
// kRefused if the name is taken, or if there are too many tokens.
[[nodiscard]] Result<void> addApiToken(registry::Registers& registers, const ApiToken& token,
                                       bool dry_run);
// kNotFound if there is no such token.
[[nodiscard]] Result<void> revokeApiToken(registry::Registers& registers, const std::string& name,
                                          bool dry_run);

}  // namespace cctl::ops
