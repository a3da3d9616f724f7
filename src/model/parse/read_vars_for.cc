#include "model/parse/read_vars_for.h"

#include <algorithm>

#include "base/text.h"
#include "model/core/node_set.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/parse/unknown_names.h"
#include "model/place/placement.h"
#include "model/render/member_uses.h"
#include "model/render/render.h"
#include "model/render/template_tags.h"

namespace cctl {
namespace {

constexpr int kHighestSelectedIndex = 999'999;

SelectedVars readSelectedVars(const Node& node, Problems& problems) {
  SelectedVars entry{.where = node.where()};
  MapReader map(node, "service:vars_for", problems);
  if (!map.ok()) return entry;
  const size_t known_problems = problems.size();
  const Node* hosts = map.find("hosts");
  if (hosts != nullptr)
    for (const auto& [name, where] : readNodeSets(*hosts, "vars_for.hosts", problems))
      entry.hosts.emplace(HostName(name), where);
  const Node* instances = map.find("instances");
  if (instances != nullptr)
    for (const Node* item : readOneOrMore(*instances, "vars_for.instances", problems))
      if (const auto index =
              readInteger(*item, "vars_for.instances", 0, kHighestSelectedIndex, problems))
        entry.instances.insert(static_cast<int>(*index));
  if (const Node* vars = map.require("vars", "`vars: {cache: 8G}`"))
    entry.vars = readVars(*vars, "vars_for.vars", problems);
  map.finish();
  if (hosts != nullptr && instances != nullptr)
    problems.add(node.where(), "vars_for: an entry cannot have both `hosts` and `instances`",
                 "write one entry for each");
  else if (entry.hosts.empty() && entry.instances.empty() && problems.size() == known_problems)
    problems.add(node.where(), "vars_for: this entry selects no instance",
                 "add `hosts: [host1]` or `instances: [0]`");
  return entry;
}

// Of all processes of the application, which share its `vars_for`. Inside {{#vars}}, a tag needs no
// prefix.
std::set<std::string> variablesInTemplates(const Inventory& inventory,
                                           const ServiceName& application) {
  std::set<std::string> names;
  Problems syntax;  // reported by the check of the templates
  for (const ServiceName& process : inventory.processesOf(application)) {
    const Manifest* manifest = inventory.findService(process);
    if (manifest == nullptr) continue;
    const std::vector<TemplateText> texts = templateTexts(*manifest, inventory.templates);
    names.merge(membersNamedIn(texts, "vars"));
    for (const TemplateText& text : texts) {
      const auto tags = scanTags(text.text, {}, syntax);
      if (std::ranges::count(tags, "vars", &Tag::name) == 0) continue;
      for (const Tag& tag : tags) names.insert(tag.name.substr(0, tag.name.find('.')));
    }
  }
  return names;
}

void warnOfUnusedVars(const Inventory& inventory, const Manifest& manifest, Problems& warnings) {
  const ServiceName application = inventory.applicationOf(manifest.service);
  const std::set<std::string> used = variablesInTemplates(inventory, application);
  for (const SelectedVars& entry : manifest.vars_for)
    for (const auto& [name, value] : entry.vars)
      if (!used.contains(name))
        warnings.add(
            value.where(),
            fmt::format("vars_for: nothing in {} uses vars.{}", application, printable(name)),
            spellingHint(name, {used.begin(), used.end()},
                         "use it in the manifest or a template, or remove it"));
}

}  // namespace

std::vector<SelectedVars> readVarsFor(const Node& node, Problems& problems) {
  if (!node.isSequence())
    problems.add(node.where(), "vars_for: expected a list of entries",
                 "write like [{hosts: [host1], vars: {cache: 8G}}]");
  std::vector<SelectedVars> entries;
  entries.reserve(node.items().size());
  size_t names = 0;
  for (const Node& item : node.items()) {
    names += entries.emplace_back(readSelectedVars(item, problems)).hosts.size();
    if (!checkNameTotal(names, item.where(), "vars_for", problems)) break;
  }
  return entries;
}

void checkVarsFor(const Inventory& inventory, const Manifest& manifest, Problems& problems,
                  Problems& warnings) {
  if (manifest.vars_for.empty()) return;
  warnOfUnusedVars(inventory, manifest, warnings);
  const std::vector<HostName> hosts = eligibleHosts(inventory, manifest);
  const std::set<HostName> eligible(hosts.begin(), hosts.end());
  const int count = instanceCount(inventory, manifest);
  for (const SelectedVars& entry : manifest.vars_for) {
    std::vector<HostName> outside;
    for (const auto& [host, where] : entry.hosts) {
      if (inventory.findHost(host) == nullptr && where.file.starts_with(inventory.directory + "/"))
        reportUnknownHost(inventory, "vars_for.hosts", host.str(), where,
                          "name hosts of cluster.yaml, and no groups", problems);
      else if (!eligible.contains(host))
        outside.push_back(host);
    }
    if (!outside.empty() && outside.size() == entry.hosts.size())
      warnings.add(entry.where,
                   fmt::format("vars_for: `place` does not let {} run on {}", manifest.service,
                               foldNames(outside)),
                   "correct the entry's `hosts`, unless it is for another environment");
    if (!entry.instances.empty() && *entry.instances.begin() >= count)
      warnings.add(entry.where,
                   fmt::format("vars_for: {} has {}, so there may be no {}", manifest.service,
                               counted(static_cast<size_t>(count), "instance"),
                               InstanceId{manifest.service, *entry.instances.begin()}),
                   "indexes start at 0, and 'clusterctl status' shows them");
  }
}

}  // namespace cctl
