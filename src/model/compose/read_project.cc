#include "model/compose/read_project.h"

#include <algorithm>

#include "base/split.h"
#include "model/compose/read_service.h"

namespace cctl::compose {
namespace {

constexpr size_t kMostServices = 200;

bool isInProfiles(const Node& service, const Words& active) {
  const Node::Sequence& own = memberOf(service, "profiles").items();
  return own.empty() || std::ranges::count(active, "*") > 0 ||
         std::ranges::any_of(
             own, [&](const Node& one) { return std::ranges::count(active, one.text()) > 0; });
}

void readServices(const Document& document, Words profiles, const Machine& machine,
                  Project& project, Problems& problems) {
  const std::string listed = document.main.variables("COMPOSE_PROFILES").value_or("");
  if (profiles.empty())
    for (const std::string_view name : splitAt(listed, ", ")) profiles.emplace_back(name);
  Service none;
  const Reading top{document, machine, project, problems, none};
  Keys keys(document.root, "", top);
  const Node::Map& services = keys.entries("services");
  if (services.empty() || services.size() > kMostServices)
    return problems.add(
        document.root.where(),
        fmt::format("expected 1 to {} services under the key `services`", kMostServices));
  for (const char* key : {"name", "include"}) keys.get(key);
  for (const char* key : {"volumes", "networks", "configs", "secrets"}) keys.entries(key);
  keys.allowOnly("version models");
  for (const auto& [name, where, node] : services) {
    if (!isInProfiles(node, profiles)) {
      project.ignored.add(
          where, "the service " + printable(name),
          "it needs --profile " + printable(memberOf(node, "profiles").items()[0].text()));
      continue;
    }
    Service& service = project.services[name];
    service.name = name;
    service.cluster_name = plainName(name);
    service.where = where;
    readService(node, {document, machine, project, problems, service});
  }
  if (project.services.empty())
    problems.add(services[0].where, "every service needs a profile", "choose one with --profile");
}

void checkReferences(const Services& services, Problems& problems) {
  std::set<std::string> names;
  for (const auto& [name, service] : services) {
    if (!names.insert(plainName(name)).second)
      problems.add(service.where, fmt::format("two services would be named {}", plainName(name)),
                   "rename one");
    for (const auto& [other, dependency] : service.depends_on) {
      if (dependency.is_required && !services.contains(other))
        problems.add(dependency.where,
                     fmt::format("depends_on: there is no service \"{}\" in the chosen profiles",
                                 printable(other)));
      if (dependsOn(services, other, name))
        problems.add(
            dependency.where,
            printable(fmt::format("depends_on: {} and {} wait for each other", name, other)),
            "remove the cycle");
    }
  }
}

// A service may name the image that another builds. Equal builds are one image.
void shareBuilds(Services& services) {
  for (const auto& [builder_name, builder] : services) {
    if (!builder.build) continue;
    for (auto& [name, service] : services) {
      if (service.build ? service.build != builder.build
                        : service.release.repository != builder.release.repository ||
                              service.release.version != builder.release.version)
        continue;
      service.image = builder.image;
      service.build = builder.build;
      service.dockerfile = builder.dockerfile;
    }
  }
  for (auto& [name, service] : services) {
    const std::string tag = service.release.version;
    if (service.build) service.release = {"", tag.empty() || tag == "latest" ? "1" : tag};
  }
}

}  // namespace

Result<Project> readProject(const Sources& sources, const Machine& machine) {
  Project project;
  Problems problems;
  const Document document = loadDocument(sources, machine, project, problems);
  if (problems.empty()) readServices(document, sources.profiles, machine, project, problems);
  checkReferences(project.services, problems);
  if (!problems.empty()) {
    for (const Problem& note : project.notes.sorted())
      problems.add(note.where, "note: " + note.message, note.hint);
    return fail(toError(problems.sorted()));
  }
  shareBuilds(project.services);
  for (const auto& [name, service] : project.services)
    if (service.replicas == 0)
      project.ignored.add(service.where, "the service " + printable(name), "it has no replicas");
  std::erase_if(project.services, [](const auto& one) { return one.second.replicas == 0; });
  for (auto& [name, service] : project.services)
    std::erase_if(service.depends_on,
                  [&](const auto& one) { return !project.services.contains(one.first); });
  return project;
}

bool dependsOn(const Services& services, const std::string& service, const std::string& other) {
  std::set<std::string> seen;
  for (Words open{service}; !open.empty();) {
    const auto found = services.find(open.back());
    open.pop_back();
    if (found == services.end()) continue;
    for (const auto& [name, dependency] : found->second.depends_on)
      if (seen.insert(name).second) open.push_back(name);
  }
  return seen.contains(other);
}

}  // namespace cctl::compose
