#include "shim/decide/host_shutdown.h"

namespace cctl::shim {
namespace {

void addRunningDependencies(const RunningServices& running, const std::string& service,
                            std::set<std::string>& found) {
  for (const std::string& needed : running.at(service))
    if (running.contains(needed) && found.insert(needed).second)
      addRunningDependencies(running, needed, found);
}

}  // namespace

std::set<std::string> servicesInNeeds(const std::vector<std::string>& needs) {
  std::set<std::string> services;
  for (const std::string& need : needs) services.insert(need.substr(0, need.find(' ')));
  return services;
}

RunningServices withIndirectDependencies(const RunningServices& running) {
  RunningServices indirect;
  for (const auto& [service, needs] : running)
    addRunningDependencies(running, service, indirect[service]);
  return indirect;
}

std::set<std::string> nextToStop(const RunningServices& running) {
  const RunningServices indirect = withIndirectDependencies(running);
  std::set<std::string> next;
  for (const auto& [service, needs] : running) next.insert(service);
  for (const auto& [service, needs] : indirect)
    for (const std::string& needed : needs)
      if (!indirect.at(needed).contains(service)) next.erase(needed);
  return next;
}

}  // namespace cctl::shim
