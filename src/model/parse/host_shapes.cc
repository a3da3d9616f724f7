#include "model/parse/host_shapes.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "model/place/placement.h"
#include "model/render/variables.h"

namespace cctl {
namespace {

std::string shapeOfNode(const Node& node) {
  if (node.isSequence())
    return node.items().empty() ? "[]" : "[" + shapeOfNode(node.items()[0]) + "]";
  if (!node.isMap()) return "s";
  std::string shape = "{";
  for (const Node::Member& member : node.members())
    shape += member.key + ":" + shapeOfNode(member.value) + ",";
  return shape + "}";
}

std::string shapeOfHost(const Inventory& inventory, const Manifest& manifest, const Host& host) {
  std::string shape;
  for (const auto& [label, value] : host.labels) shape += label + ",";
  for (const std::string& group : host.groups)
    if (inventory.group_vars.contains(group)) shape += ";" + group;
  shape += shapeOf(host.vars);
  for (const SelectedVars& entry : manifest.vars_for)
    if (entry.hosts.contains(host.name)) shape += "|" + shapeOf(entry.vars);
  return shape;
}

}  // namespace

std::string shapeOf(const Vars& vars) {
  std::string shape;
  for (const auto& [name, value] : vars) shape += ";" + name + "=" + shapeOfNode(value);
  return shape;
}

bool looksFalse(const Node& node) {
  constexpr std::string_view kWords[] = {"no", "No", "NO", "off", "Off", "OFF", "0"};
  return !node.quoted() && std::ranges::count(kWords, node.text()) > 0;
}

bool anyLooksFalse(const Vars& vars) {
  return std::ranges::any_of(vars,
                             [](const auto& one) { return hasScalar(one.second, looksFalse); });
}

std::shared_ptr<const HostsByShape> HostShapes::ofEligibleHosts(const Manifest& manifest) {
  const std::string& group = manifest.place.group;
  const bool has_own_shapes = std::ranges::any_of(
      manifest.vars_for, [](const SelectedVars& entry) { return !entry.hosts.empty(); });
  if (group.empty() || !manifest.data_of.empty() || has_own_shapes)
    return sort(manifest, eligibleHosts(inventory_, manifest));
  std::shared_ptr<const HostsByShape>& known = by_group_[group];
  if (!known) known = sort(manifest, eligibleHosts(inventory_, manifest));
  return known;
}

std::shared_ptr<const HostsByShape> HostShapes::ofAllHosts(const Manifest& manifest) {
  return sort(manifest, inventory_.host_order);
}

std::shared_ptr<const HostsByShape> HostShapes::sort(const Manifest& manifest,
                                                     const std::vector<HostName>& hosts) const {
  const auto sorted = std::make_shared<HostsByShape>();
  std::set<std::pair<std::string, Location>> sampled;
  for (const HostName& name : hosts) {
    const Host* host = inventory_.findHost(name);
    if (host == nullptr) continue;
    const std::string shape = shapeOfHost(inventory_, manifest, *host);
    sorted->hosts[shape].push_back(name);
    if (sampled.emplace(shape, anyLooksFalse(host->vars) ? host->where : Location()).second)
      sorted->section_samples.push_back(name);
  }
  return sorted;
}

}  // namespace cctl
