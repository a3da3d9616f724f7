#include "model/compose/service_names.h"

#include <algorithm>

#include "model/core/utf8.h"

namespace cctl::compose {
namespace {

std::string headingStart(const std::string& project) {
  return fmt::format("# Imported from the Compose project {} in ", project);
}

// Compose names a project after its directory, which is often just "docker" or "deploy".
void nameProject(Project& project, const std::string& source,
                 const std::map<std::string, std::string>& manifests) {
  const auto has = [&](const std::string& text) {
    return std::ranges::any_of(manifests,
                               [&](const auto& one) { return one.second.contains(text); });
  };
  std::string& name = project.cluster_name;
  for (int number = 2; has(headingStart(name)) && !has(manifestHeading(name, source)); ++number)
    name = fmt::format("{}{}", project.name, number);
  if (name != project.name && !project.services.empty())
    project.notes.add(
        project.services.begin()->second.where,
        fmt::format("a project {} was imported from another directory, so this one becomes {}",
                    project.name, name));
}

}  // namespace

// A manifest of 0.4.0 has no heading.
bool belongsTo(const std::string& manifest, const std::string& project) {
  return manifest.contains(headingStart(project)) ||
         containsAny(manifest, fmt::format("secrets/{}/values.yaml", project));
}

std::string manifestHeading(const std::string& project, const std::string& source) {
  return fmt::format("{}{}/\n", headingStart(project), printable(source));
}

void nameServices(Project& project, const std::string& source,
                  const std::map<std::string, std::string>& manifests) {
  nameProject(project, source, manifests);
  std::set<std::string> own;
  std::set<std::string> taken;
  for (const auto& [name, text] : manifests)
    (belongsTo(text, project.cluster_name) ? own : taken).insert(name);
  const auto prefixed = [&](const std::string& name) {
    return plainName(fmt::format("{:.30}-{}", project.cluster_name, name), 60);
  };
  const auto clash = std::ranges::find_if(project.services, [&](const auto& one) {
    return taken.contains(plainName(one.first)) ||
           (own.contains(prefixed(one.first)) && !project.services.contains(prefixed(one.first)));
  });
  if (clash == project.services.end()) return;
  project.notes.add(
      clash->second.where,
      fmt::format("another project uses the name {}, so the services get the prefix {:.30}-",
                  plainName(clash->first), project.cluster_name),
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
