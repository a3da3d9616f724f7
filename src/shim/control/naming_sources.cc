#include "shim/control/naming_sources.h"

#include <nlohmann/json.hpp>

namespace cctl::shim {
namespace {

NamingServer::RoleSource rolesOf(Primaries& primaries, const std::string& service) {
  const auto watch = primaries.follow(service);
  if (!watch) return {};
  return [watch] {
    const PrimaryChoice& choice = watch->choice();
    return NamingServer::Role{choice.index, !choice.index && !choice.is_settled};
  };
}

Json localInstancesOf(Supervisor& supervisor, const std::string& service) {
  Json instances = Json::array();
  for (const protocol::InstanceStatus& status : supervisor.status(service, false)) {
    Json one;
    one["instance"] = fmt::format("{}/{}", service, status.index);
    one["ports"] = status.ports;
    const auto* spec = supervisor.specOf({{service, status.index}, status.generation});
    if (spec != nullptr && spec->container) one["inside_ports"] = spec->container->inside_ports;
    instances.push_back(std::move(one));
  }
  return instances;
}

}  // namespace

void connectNamingSources(NamingServer& naming, Primaries& primaries, Supervisor& supervisor) {
  naming.useSources(
      {[&primaries](const std::string& service) { return rolesOf(primaries, service); },
       [&supervisor](const std::string& service) {
         return localInstancesOf(supervisor, service);
       }});
  primaries.onChange([&naming](const std::string& service) { naming.notifyWatchers(service); });
}

}  // namespace cctl::shim
