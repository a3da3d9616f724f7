#include "ops/plan/siblings.h"

#include "ops/state/open_change.h"

namespace cctl::ops {

bool wasProcessOf(const Inventory& inventory, const ServiceName& application,
                  const ServiceName& service, const Desired& desired) {
  if (inventory.hasService(service)) return false;
  return desired.application ? *desired.application == application.str()
                             : service.str().starts_with(application.str() + "-");
}

std::optional<ServiceName> findLeadingSibling(const Inventory& inventory,
                                              const std::map<ServiceName, Desired>& all,
                                              const ServiceName& process) {
  const ServiceName application = inventory.applicationOf(process);
  if (application == process) return std::nullopt;
  const Desired own = all.contains(process) ? all.at(process) : Desired();
  const bool is_new = own.version.empty();
  const OpenChange open = openChangeOf(own);
  if (!is_new && (!open.record || open.record->application.empty())) return std::nullopt;
  std::vector<ServiceName> siblings = inventory.processesOf(application);
  for (const auto& [service, desired] : all)
    if (is_new &&
        (service == application || wasProcessOf(inventory, application, service, desired)))
      siblings.push_back(service);
  for (const ServiceName& sibling : siblings)
    if (const auto other = all.find(sibling);
        other != all.end() && !other->second.spec_digest.empty() &&
        (is_new || other->second.version == open.version.str()))
      return sibling;
  return std::nullopt;
}

}  // namespace cctl::ops
