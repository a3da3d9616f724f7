#include "serve/api/access.h"

#include <algorithm>

#include "base/split.h"
#include "serve/api/remote_command.h"

namespace cctl::serve {
namespace {

using Refusal = std::optional<std::string>;

constexpr char kWhoGrants[] = "an operator creates one with 'clusterctl token add'";

// A process counts only if the inventory declares it. A similar name is not enough. The processes
// of an application share their release, so a token has all of them or none.
bool isWithinLimits(const ops::TokenLimits& limits, const ServiceName& name,
                    const Inventory& inventory) {
  if (!inventory.hasService(name)) return false;
  const ServiceName application = inventory.applicationOf(name);
  return limits.includes(application.str()) &&
         std::ranges::none_of(inventory.processesOf(application),
                              [&](const ServiceName& one) { return limits.excludes(one.str()); });
}

// It needs no manifest, because a team creates its services. ops/teams checks the rest.
bool isWithinTeam(const ops::TokenLimits& limits, const ServiceName& name,
                  const Inventory& inventory) {
  const Team* owner = inventory.teamOf(name);
  return parseServiceName(name.str()) && owner != nullptr && owner->name == limits.team &&
         (limits.services.empty() ||
          (inventory.hasService(name) ? isWithinLimits(limits, name, inventory)
                                      : limits.includes(name.str())));
}

std::string limitsText(const ops::TokenLimits& limits) {
  std::string services = fmt::format("{}", fmt::join(limits.services, ", "));
  if (limits.team.empty()) return services;
  return fmt::format("{} of the team {}", services.empty() ? "the services" : services,
                     limits.team);
}

// Without an operand, these commands show only what mayReadService() allows. A pipeline's deploy
// token has always had to name a service.
bool showsOnlyOwnServices(const Principal& principal, const Demand& demand) {
  constexpr std::string_view kCommands[] = {"alerts", "status", "top"};
  return demand.access == Access::kRead && demand.row != nullptr &&
         std::ranges::contains(kCommands, demand.row->name) &&
         (principal.role != ops::TokenRole::kDeploy || principal.deploysForTeam());
}

Refusal refusalOfServices(const Principal& principal, const Demand& demand,
                          const Inventory& inventory) {
  const std::string limit =
      fmt::format("the token {} is limited to {}", principal.name, limitsText(principal.limits));
  if (demand.services.empty() && !showsOnlyOwnServices(principal, demand))
    return limit + ", but this request is not; name a service, or use a token for all services";
  const CommandRow* row = demand.row;
  if (demand.access == Access::kOperate &&
      (row == nullptr || (row->role == LeastRole::kOperate && !row->keeps_to_services)))
    return limit + ", but this request can change others; use a token for all services";
  for (const std::string& name : demand.services) {
    const bool is_of_team = !principal.limits.team.empty();
    if ((is_of_team ? isWithinTeam : isWithinLimits)(principal.limits, ServiceName(name),
                                                     inventory))
      continue;
    if (is_of_team || !principal.limits.services.contains(name) ||
        inventory.hasService(ServiceName(name)))
      return fmt::format("{}, and has no access to {}", limit, name);
    return fmt::format("the master's inventory has no manifest {}; run 'clusterctl sync' over SSH",
                       name);
  }
  return std::nullopt;
}

bool isOpenToRole(const Principal& principal, const Demand& demand) {
  using enum ops::TokenRole;
  const ops::TokenRole role = principal.role;
  const CommandRow* row = demand.row;
  switch (demand.access) {
    case Access::kRead:
      return true;
    case Access::kUpload:
      return role == kDeploy;
    case Access::kInterrupt:
      return role == kOperate || role == kDeploy ||
             (role == kOnCall && demand.started_by == principal.name);
    case Access::kOperate:
      if (role == kOperate || row == nullptr) return role == kOperate;
      if (role == kDeploy)
        return row->role == LeastRole::kDeploy ||
               (principal.deploysForTeam() && (row->role == LeastRole::kTeam || row->for_teams));
      // It drains instances, but no hosts.
      return role == kOnCall && row->on_call &&
             (row->remote != RemoteOperands::kHostOrInstance || !demand.services.empty());
    default:
      return false;
  }
}

// The roles with which this token could make the request.
std::string_view rolesFor(Principal principal, const Demand& demand) {
  principal.role = ops::TokenRole::kOnCall;
  return isOpenToRole(principal, demand) ? "oncall or operate" : "operate";
}

Refusal refusalOfRole(const Principal& principal, const Demand& demand) {
  const std::string has = fmt::format("the token {} has the role {}", principal.name,
                                      ops::tokenRoleName(principal.role));
  if (demand.row != nullptr && demand.row->role == LeastRole::kTeam && !principal.deploysForTeam())
    return fmt::format("'{}' needs SSH, or a team's token with the role deploy", demand.row->name);
  if (!isOpenToRole(principal, demand))
    return demand.access == Access::kUpload
               ? has +
                     ", but an upload needs a token from 'clusterctl token add NAME --role "
                     "deploy --service SERVICE'"
               : fmt::format("{}, but this request needs the role {}; {}", has,
                             rolesFor(principal, demand), kWhoGrants);
  if (demand.access != Access::kOperate || demand.row == nullptr) return std::nullopt;
  for (const std::string& key : demand.options)
    if (!mayUseOption(principal, *demand.row, key))
      return fmt::format("{}, but {} needs the role operate for all services; {}", has,
                         CommandOption{key}.spelling(), kWhoGrants);
  return std::nullopt;
}

}  // namespace

Demand demandOfCommand(const CommandReach& reach) {
  const LeastRole role = reach.row->role;
  if (role == LeastRole::kNone) return {Access::kClosed};
  Demand demand{.access = role == LeastRole::kRead ? Access::kRead : Access::kOperate,
                .row = reach.row,
                .options = reach.options};
  for (const Target& target : reach.targets) demand.services.push_back(target.service.str());
  return demand;
}

// The handler answers an unknown action with the list of known ones, and refuses unknown options.
Demand demandOfAction(const std::string& service, const std::string& action,
                      const Parameters& parameters) {
  const CommandRow* row = findCommandRow(action);
  if (row == nullptr || !row->isOn(Surface::kApi)) return {Access::kOperate};
  CommandReach reach{row};
  if (!service.empty()) reach.targets.push_back({ServiceName(service), std::nullopt});
  for (const CommandOption& option : row->optionsOn(Surface::kApi))
    if (const std::string key(option.key);
        option.has_value ? parameters.has(key) : parameters.flag(key).value_or(true))
      reach.options.push_back(key);
  return demandOfCommand(reach);
}

bool mayUseOption(const Principal& principal, const CommandRow& row, std::string_view key) {
  // It takes memory that other services have reserved.
  if (key == "overcommit" && principal.isLimitedToServices()) return false;
  return principal.role != ops::TokenRole::kOnCall || key == "lock_wait" ||
         std::ranges::contains(splitAt(row.on_call.value_or(""), " "), key);
}

bool mayReadService(const Principal& principal, const std::string& service,
                    const Inventory& inventory) {
  return !refusalOfDemand(principal, {.access = Access::kRead, .services = {service}}, inventory);
}

Refusal refusalOfDemand(const Principal& principal, const Demand& demand,
                        const Inventory& inventory) {
  if (demand.access == Access::kAnyToken) return std::nullopt;
  if (demand.access == Access::kClosed) return "no token may run this command";
  if (Refusal refusal = refusalOfRole(principal, demand)) return refusal;
  if (demand.has_settings && !principal.limits.settings && !principal.deploysForTeam())
    return "this token was not created with --settings";
  return principal.isLimitedToServices() ? refusalOfServices(principal, demand, inventory)
                                         : std::nullopt;
}

}  // namespace cctl::serve
