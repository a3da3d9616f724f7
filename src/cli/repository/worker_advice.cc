#include "cli/repository/worker_advice.h"

#include <algorithm>

#include "cli/repository/application_rules.h"

namespace cctl::cli {

std::string adviseOnNewWorkers(const RepositoryFiles& files, const Inventory& inventory,
                               const ServiceName& application, std::vector<std::string> unused) {
  const Manifest& first = inventory.services.at(inventory.processesOf(application).front());
  const bool has_processes = first.service != application;
  const Result<ApplicationDraft> draft = draftProcesses(files, first.container.has_value());
  if (!draft || (!has_processes && !draft->processes.contains("web"))) return "";
  std::erase_if(unused, [&](const std::string& name) {
    return name == "web" || !draft->processes.contains(name) ||
           inventory.hasService(ServiceName(fmt::format("{}-{}", application, name)));
  });
  if (unused.empty()) return "";
  std::string entries;
  for (const std::string& name : unused) entries += "\n" + addedWorkerText(*draft, name);
  if (has_processes) return "\nAdd this to `processes`, and deploy again:" + entries;
  // A fixed port must pass to the new name within one command.
  const std::string steps = std::ranges::all_of(first.ports, &Port::isAuto)
                                ? "deploy again, and run 'clusterctl apply'"
                                : fmt::format(
                                      "run 'clusterctl release build {0}', and then 'clusterctl "
                                      "apply --set {0}=VERSION' with that version",
                                      application);
  return fmt::format(
      "\nAdd this to the manifest, {3}, because {0} becomes {0}-web:\n{1}processes:\n  web: "
      "{{}}{2}",
      application, first.stateful ? "data_of: web\n" : "", entries, steps);
}

}  // namespace cctl::cli
