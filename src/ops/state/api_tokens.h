// The access tokens of the HTTP API. Only their digests are stored. A token is in a register that
// no master reads which would ignore its limits:
//
//   tokens          `read` and `operate` without limits
//   limited-tokens  those with an expiry, and `deploy` for named services; unknown to 0.2.0
//   scoped-tokens   `oncall`, teams, patterns, and services for another role; unknown to 0.12.0
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "registry/register.h"

namespace cctl::ops {

enum class TokenRole { kRead, kOperate, kDeploy, kOnCall };
std::string_view tokenRoleName(TokenRole role);
std::optional<TokenRole> tokenRoleFromName(std::string_view name);

struct TokenLimits {
  std::optional<WallTime> expires{};
  // Names of services or applications, in which `*` stands for any text. A leading `!` excludes.
  // Empty: the whole cluster, or all services of `team`. A deploy token needs this or `team`.
  std::set<std::string> services{};
  // For kDeploy.
  bool allow_privileged = false;
  bool settings = false;  // its jobs deploy their own manifest
  std::string team{};     // limits it to that entry of `teams`, besides `services`

  bool hasExpired(WallTime now) const { return expires && *expires <= now; }
  // No `*` matches clusterctl's own services, such as the ingress, which has every route.
  bool includes(std::string_view name) const;
  bool excludes(std::string_view name) const;
};

bool isServicePattern(std::string_view text);  // and not just a name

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
};

std::string newApiTokenSecret();
bool looksLikeApiToken(std::string_view secret);
// kUsage for an invalid or reserved name.
[[nodiscard]] Result<void> checkApiTokenName(const std::string& name);

// In the order of their creation.
[[nodiscard]] Result<std::vector<ApiToken>> readApiTokens(registry::Registers& registers);
// Only those that can have an expiry. It takes one batch.
[[nodiscard]] Result<std::vector<ApiToken>> readLimitedTokens(registry::Registers& registers);
// Does nothing if the token is gone.
[[nodiscard]] Result<void> recordTokenUse(registry::Registers& registers, const ApiToken& used,
                                          WallTime at);
// kRefused if the name is taken, or if there are too many tokens.
[[nodiscard]] Result<void> addApiToken(registry::Registers& registers, const ApiToken& token,
                                       bool dry_run);
// kNotFound if there is no such token.
[[nodiscard]] Result<void> revokeApiToken(registry::Registers& registers, const std::string& name,
                                          bool dry_run);

}  // namespace cctl::ops
