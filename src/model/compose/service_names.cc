#include "model/compose/service_names.h"

#include <algorithm>

#include "model/core/utf8.h"

namespace cctl::compose {
namespace {

std::string headingStart(const std::string& project) {
  return fmt::format("# Imported from the Compose project {} in ", project);
}

// A manifest of 0.4.0 has no heading.
bool belongsTo(const std::string& manifest, const std::string& project) {
  return manifest.find(headingStart(project)) != std::string::npos ||
         containsAny(manifest, fmt::format("secrets/{}/values.yaml", project));
}

}  // namespace

std::string manifestHeading(const std::string& project, const std::string& source) {
  return fmt::format("{}{}/\n", headingStart(project), printable(source));
}

void nameServices(Project& project, const std::map<std::string, std::string>& manifests) {
  std::set<std::string> own;
  std::set<std::string> taken;
  for (const auto& [name, text] : manifests)
    (belongsTo(text, project.name) ? own : taken).insert(name);
  const auto prefixed = [&](const std::string& name) {
    return plainName(fmt::format("{:.30}-{}", project.name, name), 60);
  };
  const auto clash = std::ranges::find_if(project.services, [&](const auto& one) {
    return taken.contains(plainName(one.first)) ||
           (own.contains(prefixed(one.first)) && !project.services.contains(prefixed(one.first)));
  });
  if (clash == project.services.end()) return;
  project.notes.add(
      clash->second.where,
      fmt::format("another project uses the name {}, so the services get the prefix {:.30}-",
                  plainName(clash->first), project.name),
      "inside the containers, the names stay");
  // A service that was imported before keeps its name, and so its data.
  for (auto& [name, service] : project.services) {
    if (!own.contains(service.cluster_name) || own.contains(prefixed(name)))
      service.cluster_name = prefixed(name);
    service.cluster_name = unusedName(service.cluster_name, taken);
    taken.insert(service.cluster_name);
  }
}

}  // namespace cctl::compose
