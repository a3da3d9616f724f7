#include "serve/api/access.h"

#include "serve/api/remote_command.h"

namespace cctl::serve {
namespace {

// A process counts only if the inventory declares it. A similar name is not enough.
bool isWithinLimits(const ops::TokenLimits& limits, const ServiceName& name,
                    const Inventory& inventory) {
  return inventory.hasService(name) &&
         limits.services.contains(inventory.applicationOf(name).str());
}

std::optional<std::string> refusalOfServices(const Principal& principal, const Demand& demand,
                                             const Inventory& inventory) {
  const std::string limit = fmt::format("the token {} is limited to {}", principal.name,
                                        fmt::join(principal.limits.services, ", "));
  if (demand.services.empty())
    return limit + ", but this request is not; name a service, or use a token with another role";
  for (const std::string& name : demand.services) {
    if (isWithinLimits(principal.limits, ServiceName(name), inventory)) continue;
    if (!principal.limits.services.contains(name))
      return fmt::format("{}, and has no access to {}", limit, name);
    return fmt::format("the master's inventory has no manifest {}; run 'clusterctl sync' over SSH",
                       name);
  }
  return std::nullopt;
}

}  // namespace

Demand demandOfCommand(const CommandReach& reach) {
  const LeastRole role = reach.row->role;
  if (role == LeastRole::kNone) return {Access::kClosed};
  Demand demand{role == LeastRole::kRead ? Access::kRead : Access::kOperate};
  for (const Target& target : reach.targets)
    if (role != LeastRole::kOperate) demand.services.push_back(target.service.str());
  return demand;
}

// The handler answers an unknown action with the list of known ones.
Demand demandOfAction(const std::string& service, const std::string& action) {
  const CommandRow* row = findCommandRow(action);
  if (row == nullptr || !row->isOn(Surface::kApi)) return {Access::kOperate};
  return demandOfCommand({row, {Target{ServiceName(service), std::nullopt}}});
}

std::optional<std::string> refusalOfDemand(const Principal& principal, const Demand& demand,
                                           const Inventory& inventory) {
  using enum ops::TokenRole;
  if (demand.access == Access::kAnyToken) return std::nullopt;
  if (demand.access == Access::kClosed) return "no token may run this command";
  if (principal.role == kDeploy) return refusalOfServices(principal, demand, inventory);
  if (demand.access == Access::kRead ||
      (demand.access == Access::kOperate && principal.role == kOperate))
    return std::nullopt;
  return fmt::format(
      "the token {} has the role {}, but {}", principal.name, ops::tokenRoleName(principal.role),
      demand.access == Access::kUpload ? "an upload needs a token from 'clusterctl token add NAME "
                                         "--role deploy --service SERVICE'"
                                       : "this request needs the role operate");
}

}  // namespace cctl::serve
