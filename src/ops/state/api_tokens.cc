#include "ops/state/api_tokens.h"

#include <fnmatch.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <span>

#include "base/digest.h"
#include "base/stored_format.h"
#include "model/config/team.h"
#include "model/core/names.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

constexpr const char* kTokensKey = "tokens";
constexpr const char* kLimitedTokensKey = "limited-tokens";
constexpr const char* kScopedTokensKey = "scoped-tokens";
constexpr std::array kTokenKeys = {kTokensKey, kLimitedTokensKey, kScopedTokensKey};
constexpr int kTokensFormat = 1;
constexpr size_t kMostTokens = 500;
constexpr std::string_view kTokenPrefix = "cctl_";  // lets secret scanners recognize a token
constexpr size_t kTokenBytes = 32;
// Precedes the stored digest of a token with `--settings`. Older builds keep, list and revoke such
// a token. Their masters match no secret with it, and so deploy no code without its settings.
constexpr std::string_view kSettingsDigestPrefix = "settings:";

using ApiTokens = std::vector<ApiToken>;

std::string_view registerOf(const ApiToken& token) {
  const std::set<std::string>& services = token.limits.services;
  const bool is_deploy = token.role == TokenRole::kDeploy;
  if (token.role == TokenRole::kOnCall || !token.limits.team.empty() ||
      (is_deploy ? std::ranges::any_of(services, isServicePattern) : !services.empty()))
    return kScopedTokensKey;
  return is_deploy || token.limits.expires ? kLimitedTokensKey : kTokensKey;
}

bool matchesServicePattern(const std::string& pattern, std::string_view name) {
  return ::fnmatch(pattern.c_str(), std::string(name).c_str(), 0) == 0;
}

JsonText encodeTokens(const ApiTokens& tokens) {
  Json list = Json::array();
  for (const ApiToken& token : tokens) {
    list.push_back(
        {{"name", token.name},
         {"role", tokenRoleName(token.role)},
         {"sha256", std::string(token.limits.settings ? kSettingsDigestPrefix : "") + token.digest},
         {"created", formatTime(token.created)},
         {"created_by", token.created_by}});
    if (registerOf(token) == kTokensKey) continue;
    const TokenLimits& limits = token.limits;
    list.back().update({{"expires", limits.expires ? Json(formatTime(*limits.expires)) : Json()},
                        {"services", limits.services},
                        {"allow_privileged", limits.allow_privileged}});
    if (!limits.team.empty()) list.back()["team"] = limits.team;
    if (token.last_used) list.back()["last_used"] = formatTime(*token.last_used);
  }
  return {dumpJson({{"format", kTokensFormat}, {"tokens", list}})};
}

// An expiry that cannot be read has passed.
TokenLimits decodeTokenLimits(const Json& token) {
  TokenLimits limits{std::nullopt, token.at("services").get<std::set<std::string>>(),
                     token.at("allow_privileged")};
  limits.team = token.value("team", "");
  if (const Json& expires = token.at("expires"); !expires.is_null())
    limits.expires = parseTime(expires.get<std::string>()).value_or(WallTime{});
  return limits;
}

Result<ApiTokens> decodeTokens(const std::string& key, const JsonText& value) {
  ApiTokens tokens;
  if (value.isNull()) return tokens;
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kTokensFormat, "register " + key));
  const bool are_limited = key != kTokensKey;
  try {
    for (const Json& one : json.at("tokens")) {
      const auto role = tokenRoleFromName(one.at("role").get<std::string>());
      if (!role && are_limited)
        return fail(Code::kRefused, "register {} has an unknown role; upgrade clusterctl", key);
      tokens.push_back({one.at("name"), role.value_or(TokenRole::kRead), one.at("sha256"),
                        parseTime(one.value("created", "")).value_or(WallTime{}),
                        one.value("created_by", ""),
                        are_limited ? decodeTokenLimits(one) : TokenLimits()});
      ApiToken& token = tokens.back();
      if (const auto used = parseTime(one.value("last_used", ""))) token.last_used = *used;
      token.limits.settings = token.digest.starts_with(kSettingsDigestPrefix);
      if (token.limits.settings) token.digest.erase(0, kSettingsDigestPrefix.size());
    }
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register {}: {}", key, jsonProblem(error));
  }
  return tokens;
}

Result<ApiTokens> readTokensIn(registry::Registers& registers, const std::string& key) {
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(key));
  return decodeTokens(key, stored.value);
}

Result<ApiTokens> readTokensInAll(registry::Registers& registers,
                                  std::span<const char* const> keys) {
  registry::ReadSet wanted;
  wanted.keys.insert(keys.begin(), keys.end());
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(registers, wanted));
  ApiTokens all;
  for (const char* key : keys) {
    CCTL_TRY(const ApiTokens tokens, readTokensIn(batch, key));
    all.append_range(tokens);
  }
  std::ranges::stable_sort(all, {}, &ApiToken::created);
  return all;
}

Result<void> changeTokens(registry::Registers& registers, const std::string& key, bool dry_run,
                          const std::function<Result<void>(ApiTokens&)>& change) {
  const auto next = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(ApiTokens tokens, decodeTokens(key, stored.value));
    CCTL_CHECK(change(tokens));
    return encodeTokens(tokens);
  };
  if (dry_run)
    CCTL_CHECK(registers.read(key).and_then(next));
  else
    CCTL_CHECK(registry::update(registers, key, next));
  return {};
}

}  // namespace

bool isServicePattern(std::string_view text) { return text.contains('*') || text.starts_with('!'); }

bool TokenLimits::includes(std::string_view name) const {
  const bool is_reserved = name.starts_with(kReservedPrefix);
  return !excludes(name) && std::ranges::any_of(services, [&](const std::string& one) {
    return one == name || (!is_reserved && matchesServicePattern(one, name));
  });
}

bool TokenLimits::excludes(std::string_view name) const {
  return std::ranges::any_of(services, [&](const std::string& one) {
    return one.starts_with('!') && matchesServicePattern(one.substr(1), name);
  });
}

std::string_view tokenRoleName(TokenRole role) {
  if (role == TokenRole::kOnCall) return "oncall";
  if (role == TokenRole::kDeploy) return "deploy";
  return role == TokenRole::kOperate ? "operate" : "read";
}

std::optional<TokenRole> tokenRoleFromName(std::string_view name) {
  for (const TokenRole role :
       {TokenRole::kRead, TokenRole::kOperate, TokenRole::kDeploy, TokenRole::kOnCall})
    if (tokenRoleName(role) == name) return role;
  return std::nullopt;
}

std::string newApiTokenSecret() { return std::string(kTokenPrefix) + randomHex(kTokenBytes); }

bool looksLikeApiToken(std::string_view secret) {
  return secret.starts_with(kTokenPrefix) && secret.size() == kTokenPrefix.size() + 2 * kTokenBytes;
}

Result<void> checkApiTokenName(const std::string& name) {
  if (!parseHostName(name))
    return fail(Code::kUsage,
                "\"{}\" is not a valid token name; use up to 63 letters, digits, '.', '_' and '-', "
                "and start with a letter or digit",
                name);
  if (name == kLoginTokenName)
    return fail(Code::kUsage, "the token name {} is reserved for login links; choose another",
                name);
  return {};
}

Result<std::vector<ApiToken>> readApiTokens(registry::Registers& registers) {
  return readTokensInAll(registers, kTokenKeys);
}

Result<std::vector<ApiToken>> readLimitedTokens(registry::Registers& registers) {
  return readTokensInAll(registers, std::array{kLimitedTokensKey, kScopedTokensKey});
}

Result<void> recordTokenUse(registry::Registers& registers, const ApiToken& used, WallTime at) {
  return changeTokens(registers, std::string(registerOf(used)), /*dry_run=*/false,
                      [&](ApiTokens& tokens) {
                        for (ApiToken& token : tokens)
                          if (token.digest == used.digest)
                            token.last_used = std::max(at, token.last_used.value_or(at));
                        return Result<void>();
                      });
}

Result<void> addApiToken(registry::Registers& registers, const ApiToken& token, bool dry_run) {
  CCTL_TRY(ApiTokens elsewhere, readApiTokens(registers));
  std::erase_if(elsewhere,
                [&](const ApiToken& one) { return registerOf(one) == registerOf(token); });
  return changeTokens(
      registers, std::string(registerOf(token)), dry_run, [&](ApiTokens& tokens) -> Result<void> {
        ApiTokens all = tokens;
        all.insert(all.end(), elsewhere.begin(), elsewhere.end());
        for (const ApiToken& other : all) {
          if (other.digest == token.digest) return {};  // an earlier attempt of this call succeeded
          if (other.name == token.name)
            return fail(
                Code::kRefused,
                "the token {0} already exists; choose another name, or run 'clusterctl token "
                "revoke {0}' first",
                token.name);
        }
        if (all.size() >= kMostTokens)
          return fail(Code::kRefused,
                      "a cluster can have at most {} tokens; revoke unused ones first",
                      kMostTokens);
        tokens.push_back(token);
        return {};
      });
}

Result<void> revokeApiToken(registry::Registers& registers, const std::string& name, bool dry_run) {
  const auto is_named = [&](const ApiToken& token) { return token.name == name; };
  bool existed = false;
  // Two can have the name, because 0.2.0 stored a token without checking the second.
  for (const char* key : kTokenKeys) {
    CCTL_TRY(const ApiTokens before, readTokensIn(registers, key));
    if (std::ranges::none_of(before, is_named)) continue;
    existed = true;
    CCTL_CHECK(changeTokens(registers, key, dry_run, [&](ApiTokens& tokens) {
      std::erase_if(tokens, is_named);
      return Result<void>();
    }));
  }
  if (existed) return {};
  return fail(Code::kNotFound, "there is no token {}; see 'clusterctl token list'", name);
}

}  // namespace cctl::ops
