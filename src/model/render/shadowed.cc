#include "model/render/shadowed.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/core/node_set.h"
#include "model/place/placement.h"
#include "model/render/render.h"

namespace cctl {
namespace {

// 0 for the inventory's own directory, 1 for its base, and so on.
size_t levelOf(const Inventory& inventory, const Location& where) {
  const std::string folder = where.file.substr(0, where.file.rfind('/'));
  size_t level = 0;
  while (level < inventory.directories.size() && folder != inventory.directories[level] &&
         folder != inventory.directories[level] + "/services")
    ++level;
  return level;
}

std::vector<const Vars*> varsOfCluster(const Inventory& inventory, const Manifest& manifest) {
  std::vector<const Vars*> all = {&inventory.vars};
  std::set<std::string> groups;
  for (const HostName& name : eligibleHosts(inventory, manifest))
    if (const Host* host = inventory.findHost(name)) {
      all.push_back(&host->vars);
      groups.insert(host->groups.begin(), host->groups.end());
    }
  for (const auto& [group, vars] : inventory.group_vars)
    if (groups.contains(group)) all.push_back(&vars);
  return all;
}

// The host's own value, or else that of its last group. Null if neither has the variable.
const Node* valueOfHost(const Inventory& inventory, const HostName& host_name,
                        const std::string& name) {
  const Node* value = nullptr;
  for (const Vars* vars : varsOfHost(inventory, host_name))
    if (vars->contains(name)) value = &vars->at(name);
  return value;
}

bool hasEntryFor(const Manifest& manifest, const HostName& host, const std::string& name) {
  return std::ranges::any_of(manifest.vars_for, [&](const SelectedVars& entry) {
    return entry.hosts.contains(host) && entry.vars.contains(name);
  });
}

}  // namespace

std::vector<Problem> findShadowedSettings(const Inventory& inventory, const Manifest& manifest) {
  if (inventory.directories.size() < 2) return {};
  Problems found;
  const auto compare = [&](std::string_view key, const std::string& name, const Location& own,
                           const Location& set) {
    if (levelOf(inventory, set) < levelOf(inventory, own))
      found.add(set,
                fmt::format("{} ignores {}.{}, because its manifest has its own at {}",
                            manifest.service, key, name, own.text()),
                fmt::format("to change it, set `overrides.{}.{}.{}`", manifest.service, key, name));
  };
  for (const auto& [name, own] : manifest.secret_sources)
    if (const auto set = inventory.secret_sources.find(name); set != inventory.secret_sources.end())
      compare("secrets", name, own.where, set->second.where);
  if (const auto &own = manifest.secrets_from, &set = inventory.secrets_from;
      own && set && levelOf(inventory, set->where) < levelOf(inventory, own->where))
    found.add(set->where,
              fmt::format("{} prefers the secrets_from of its manifest at {}", manifest.service,
                          own->where.text()),
              fmt::format("to change it, set `overrides.{}.secrets_from`", manifest.service));
  for (const Vars* vars : varsOfCluster(inventory, manifest))
    for (const auto& [name, own] : manifest.vars)
      if (const auto set = vars->find(name); set != vars->end())
        compare("vars", name, own.where(), set->second.where());
  for (const SelectedVars& entry : manifest.vars_for)
    for (const auto& [name, own] : entry.vars)
      if (const auto set = inventory.vars.find(name);
          set != inventory.vars.end() && !manifest.vars.contains(name) &&
          levelOf(inventory, set->second.where()) < levelOf(inventory, own.where()))
        found.add(set->second.where(),
                  fmt::format("some instances of {} ignore vars.{}, because of `vars_for` at {}",
                              manifest.service, name, own.where().text()),
                  fmt::format("to change it, set `overrides.{}.vars_for`", manifest.service));
  return found.sorted();
}

std::vector<Problem> findShadowedHostVars(const Inventory& inventory, const Manifest& manifest) {
  Problems found;
  const std::vector<HostName> hosts =
      manifest.vars.empty() ? std::vector<HostName>() : eligibleHosts(inventory, manifest);
  for (const auto& [name, own] : manifest.vars) {
    std::map<Location, std::vector<HostName>> ignored;
    for (const HostName& host : hosts)
      if (const Node* set = valueOfHost(inventory, host, name);
          set != nullptr && set->canonical() != own.canonical() &&
          !hasEntryFor(manifest, host, name) &&
          levelOf(inventory, set->where()) >= levelOf(inventory, own.where()))
        ignored[set->where()].push_back(host);
    for (const auto& [where, on] : ignored)
      found.add(where,
                fmt::format("{} ignores vars.{} of {}, because its manifest has its own at {}",
                            manifest.service, name, foldNames(on), own.where().text()),
                "to use it, move it into the manifest's `vars_for`, or move the manifest's value "
                "into `vars` of cluster.yaml");
  }
  return found.sorted();
}

}  // namespace cctl
