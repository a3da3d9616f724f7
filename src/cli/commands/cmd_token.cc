// token add, token list, token revoke
#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/text.h"
#include "base/typed_time.h"
#include "cli/command.h"
#include "cli/exit_codes.h"
#include "ops/checkout/job_settings.h"
#include "ops/core/audit_entry.h"
#include "ops/core/cluster_time.h"
#include "ops/masters/bundle_push.h"
#include "ops/state/api_tokens.h"
#include "serve/api/operation_records.h"

namespace cctl::cli {
namespace {

struct TokenOptions {
  std::string name;
  std::string role = "read";
  std::vector<std::string> services;
  std::string team;
  std::string expires;
  bool allow_privileged = false;
  bool settings = false;
};

// A pattern need not match anything yet. A plain name must exist, so that a typing error shows.
Result<void> checkTokenService(const Inventory& inventory, const std::string& name) {
  if (ops::isServicePattern(name)) {
    std::string example = name.substr(name.starts_with('!') ? 1 : 0);
    std::ranges::replace(example, '*', 'x');
    if (parseServiceName(example)) return {};
    return fail(Code::kUsage,
                "--service {}: expected a name, a pattern such as 'search-*', or either after '!'",
                name);
  }
  if (inventory.teamOf(ServiceName(name)) != nullptr) return {};
  CCTL_CHECK(inventory.processes(name));
  const ServiceName application = inventory.applicationOf(ServiceName(name));
  if (application.str() == name) return {};
  return fail(Code::kUsage, "{0} is a process of {1}, and shares its release; use --service {1}",
              name, application);
}

Result<void> checkTokenTeam(const Inventory& inventory, const TokenOptions& options) {
  if (!inventory.teams.contains(options.team))
    return fail(Code::kUsage, "--team {}: cluster.yaml has no such entry in `teams`", options.team);
  if (options.role == "operate" || options.settings || options.allow_privileged)
    return fail(Code::kUsage,
                "--team takes the role read, oncall or deploy, and neither --settings nor "
                "--allow-privileged");
  return {};
}

Result<ops::TokenLimits> tokenLimits(const Inventory& inventory, const TokenOptions& options) {
  if (!options.team.empty()) CCTL_CHECK(checkTokenTeam(inventory, options));
  if (options.role != "deploy" && (options.settings || options.allow_privileged))
    return fail(Code::kUsage, "{} needs --role deploy",
                options.settings ? "--settings" : "--allow-privileged");
  if (options.role == "deploy" && options.services.empty() && options.team.empty())
    return fail(
        Code::kUsage,
        "--role deploy needs --service, with a service that the token may deploy, or --team");
  for (const std::string& name : options.services) CCTL_CHECK(checkTokenService(inventory, name));
  if (!options.services.empty() &&
      std::ranges::all_of(options.services, [](const auto& one) { return one.starts_with('!'); }))
    return fail(Code::kUsage, "--service only excludes; add --service '*' for the other services");
  return ops::TokenLimits{.services = {options.services.begin(), options.services.end()},
                          .allow_privileged = options.allow_privileged,
                          .settings = options.settings,
                          .team = options.team};
}

// 0: it never expires.
Result<Millis> tokenLifetime(const std::string& expires) {
  const Millis lifetime = parseTypedDuration(expires).value_or(Millis(0));
  if (expires.empty() || (lifetime > Millis(0) && lifetime <= std::chrono::days(3650)))
    return lifetime;
  return fail(Code::kUsage, "--expires {}: expected a duration such as 30d, up to 3650d", expires);
}

std::string tokenServicesText(const ops::TokenLimits& limits) {
  if (!limits.team.empty())
    return fmt::format("{}{}team {}", fmt::join(limits.services, ","),
                       limits.services.empty() ? "" : " of ", limits.team);
  if (limits.services.empty()) return "all";
  return fmt::format("{}{}{}", fmt::join(limits.services, ","),
                     limits.settings ? " (settings)" : "",
                     limits.allow_privileged ? " (privileged)" : "");
}

std::string tokenExpiryText(const ops::TokenLimits& limits, WallTime now) {
  if (!limits.expires) return "never";
  return limits.hasExpired(now) ? "expired" : formatTime(*limits.expires);
}

Result<ops::Operation*> tokenOperation(Context& context, ops::Need need) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  operation->fleet.begin(operation->inventory().registry_hosts, need);
  return operation;
}

Json tokenJson(const ops::ApiToken& token) {
  return {{"name", token.name},
          {"role", ops::tokenRoleName(token.role)},
          {"services", token.limits.services},
          {"team", token.limits.team.empty() ? Json() : Json(token.limits.team)},
          {"allow_privileged", token.limits.allow_privileged},
          {"settings", token.limits.settings},
          {"expires", token.limits.expires ? Json(formatTime(*token.limits.expires)) : Json()},
          {"created", formatTime(token.created)},
          {"created_by", token.created_by}};
}

Result<int> runTokenAdd(Context& context, const TokenOptions& options) {
  CCTL_CHECK(ops::checkApiTokenName(options.name));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(ops::TokenLimits limits, tokenLimits(*inventory, options));
  CCTL_TRY(const Millis lifetime, tokenLifetime(options.expires));
  // It installs the shims, so that it also works before the first deploy.
  CCTL_TRY(ops::Operation * operation, tokenOperation(context, ops::Need::kPlaced));
  const WallTime now = ops::clusterTime(*operation);
  if (lifetime > Millis(0)) limits.expires = now + lifetime;
  const std::string secret = ops::newApiTokenSecret();
  const ops::ApiToken token{options.name,
                            ops::tokenRoleFromName(options.role).value_or(ops::TokenRole::kRead),
                            sha256Hex(secret),
                            now,
                            operation->identity.text(),
                            limits};
  if (limits.settings) {
    for (const std::string& name : limits.services) {
      if (ops::isServicePattern(name) || !inventory->hasService(ServiceName(name))) continue;
      if (const auto takes = ops::checkTakesSettings(*inventory, ServiceName(name)); !takes)
        context.progress().warning(name, takes.error().message);
    }
  }
  CCTL_CHECK(ops::addApiToken(operation->registers, token, context.globals().dry_run));
  if (context.globals().dry_run) {
    context.printDryRun(fmt::format("add the token {} with the role {}", token.name, options.role));
    return kExitOk;
  }
  // Before anybody has the secret, so that a killed command leaves no unrecorded access.
  ops::tryToRecordInAudit(
      *operation, ops::AuditChain::kAccess, "token add",
      fmt::format("{}: role {}, services {}, expires {}", token.name, options.role,
                  tokenServicesText(limits), tokenExpiryText(limits, now)));
  context.progress().step(
      token.name,
      fmt::format("added with the role {}; the token is shown only once", options.role));
  Json json = tokenJson(token);
  json["format"] = 1;
  json["token"] = secret;
  context.printEither(json, secret + "\n");
  return kExitOk;
}

Result<int> runTokenList(Context& context) {
  CCTL_TRY(ops::Operation * operation, tokenOperation(context, ops::Need::kShim));
  CCTL_TRY(const std::vector<ops::ApiToken> tokens, ops::readApiTokens(operation->registers));
  const WallTime now = ops::clusterTime(*operation);
  Json list = Json::array();
  Table table({"NAME", "ROLE", "SERVICES", "EXPIRES", "CREATED", "BY"});
  for (const ops::ApiToken& token : tokens) {
    list.push_back(tokenJson(token));
    table.add({token.name, std::string(ops::tokenRoleName(token.role)),
               tokenServicesText(token.limits), tokenExpiryText(token.limits, now),
               formatTime(token.created), token.created_by});
  }
  context.printEither({{"format", 1}, {"tokens", list}},
                      table.empty() ? "no tokens; create one with 'clusterctl token add NAME'\n"
                                    : table.text(context.painter()));
  return kExitOk;
}

struct RevokeOptions {
  std::string name;
  bool cancels = false;
};

Result<int> runTokenRevoke(Context& context, const RevokeOptions& options) {
  const std::string& name = options.name;
  CCTL_CHECK(ops::checkApiTokenName(name));
  CCTL_TRY(ops::Operation * operation, tokenOperation(context, ops::Need::kShim));
  CCTL_CHECK(ops::revokeApiToken(operation->registers, name, context.globals().dry_run));
  if (context.globals().dry_run) {
    context.printDryRun("revoke the token " + name);
    return kExitOk;
  }
  ops::tryToRecordInAudit(*operation, ops::AuditChain::kAccess, "token revoke", name);
  if (options.cancels) {
    CCTL_TRY(const size_t count, serve::cancelOperationsOf(operation->registers, name));
    context.progress().phase(fmt::format("interrupting {} of {}", counted(count, "command"), name));
  }
  context.printEither({{"format", 1}, {"revoked", name}}, fmt::format("{}: revoked\n", name));
  return kExitOk;
}

Run defineTokenAdd(CLI::App& app) {
  auto options = std::make_shared<TokenOptions>();
  app.add_option("NAME", options->name)->required();
  app.add_option("--role", options->role)
      ->check(CLI::IsMember({"read", "oncall", "operate", "deploy"}));
  app.add_option("--service", options->services)->allow_extra_args(false);
  app.add_option("--team", options->team);
  app.add_option("--expires", options->expires);
  app.add_flag("--allow-privileged", options->allow_privileged);
  app.add_flag("--settings", options->settings);
  return [options](Context& context) { return runTokenAdd(context, *options); };
}

Run defineTokenList(CLI::App& /*app*/) { return runTokenList; }

Run defineTokenRevoke(CLI::App& app) {
  auto options = std::make_shared<RevokeOptions>();
  app.add_option("NAME", options->name)->required();
  app.add_flag("--cancel", options->cancels);
  return [options](Context& context) { return runTokenRevoke(context, *options); };
}

}  // namespace

std::vector<Command> tokenCommands() {
  return {{"token",
           "Manage tokens for CI and the dashboard",
           "Masters",
           {},
           {looking({"add", "Create a token and print it", "", defineTokenAdd, {}}),
            looking({"list", "List the tokens", "", defineTokenList, {}}),
            looking({"revoke", "Revoke a token", "", defineTokenRevoke, {}})}}};
}

}  // namespace cctl::cli
