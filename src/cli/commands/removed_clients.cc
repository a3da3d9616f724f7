#include "cli/commands/removed_clients.h"

#include "cli/format/clients_text.h"

namespace cctl::cli {

void showClientsOfRemoved(Context& context, ops::Operation& operation, const ops::Proposal& plan) {
  std::set<ServiceName> removed;
  for (const ops::ServicePlan& one : plan.services)
    if (one.isGone()) removed.insert(one.service);
  const auto is_removed = [&](const ops::ClientProcess& client) {
    return client.as && removed.contains(client.as->service);
  };
  for (const ServiceName& service : removed) {
    auto found = ops::findClients(operation, {.service = service});
    if (!found) {
      context.progress().warning(service.str(),
                                 "its clients are not known: " + found.error().message);
      continue;
    }
    for (const auto& [host, error] : found->unknown)
      ops::warnOfHost(operation, host, error, "could not be asked who is connected");
    std::erase_if(found->watchers, is_removed);
    std::erase_if(found->clients, [&](const auto& seen) { return is_removed(seen.client); });
    const std::string clients = presentClientsText(*found);
    if (clients.empty()) continue;
    const std::string text = fmt::format("{} is in use:\n{}", service, clients);
    context.json() ? context.progress().warning("", text) : context.print(text);
  }
}

}  // namespace cctl::cli
