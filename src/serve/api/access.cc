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
  Demand demand{reach.changes ? Access::kOperate : Access::kRead};
  for (const Target& target : reach.targets)
    if (!reach.moves) demand.services.push_back(target.service.str());
  return demand;
}

Demand demandOfAction(const std::string& service, const std::string& action) {
  static const std::set<std::string> kActionsInPlace = {"deploy", "rollback", "restart", "start",
                                                        "stop"};
  return kActionsInPlace.contains(action) ? Demand{Access::kOperate, {service}} : Demand();
}

std::optional<std::string> refusalOfDemand(const Principal& principal, const Demand& demand,
                                           const Inventory& inventory) {
  using enum ops::TokenRole;
  if (demand.access == Access::kAnyToken) return std::nullopt;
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
