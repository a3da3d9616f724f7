#include "model/config/pinned_inputs.h"

#include <algorithm>
#include "model/parse/flatten.h"
#include "model/render/render.h"

namespace cctl {
namespace {

constexpr std::string_view kPinnedTemplate = "templates/";
constexpr std::string_view kPinnedSecret = "secrets/";
constexpr std::string_view kPinnedMember = "members/";
constexpr std::string_view kPinnedGrant = "granted/";

std::map<std::string, const Vars*> variableLayers(const Inventory& inventory) {
  static const Vars none;
  std::map<std::string, const Vars*> layers{{"vars/", &inventory.vars}};
  for (const auto& [group, hosts] : inventory.groups) layers["groups/" + group + "/"] = &none;
  for (const auto& [group, vars] : inventory.group_vars) layers["groups/" + group + "/"] = &vars;
  for (const auto& [name, host] : inventory.hosts) layers["hosts/" + name.str() + "/"] = &host.vars;
  return layers;
}

// Null if the inventory has no such host.
Vars* layerOfPin(Inventory& inventory, const std::string& key) {
  if (key.starts_with("vars/")) return &inventory.vars;
  const size_t begin = key.find('/') + 1;
  const std::string owner = key.substr(begin, key.rfind('/') - begin);
  if (key.starts_with("groups/")) return &inventory.group_vars[owner];
  const auto host = inventory.hosts.find(HostName(owner));
  return host == inventory.hosts.end() ? nullptr : &host->second.vars;
}

std::optional<std::string> variableText(const Vars& vars, const std::string& name) {
  return vars.contains(name) ? std::optional(flowYaml(vars.at(name))) : std::nullopt;
}

// A variable whose name is not in this text is not used.
std::string allTemplateText(const Inventory& inventory, const ServiceName& name) {
  std::string text;
  for (const ServiceName& process : inventory.processesOf(name))
    for (const TemplateText& one :
         templateTexts(inventory.services.at(process), inventory.templates, DeployHooks::kInclude))
      text += one.text;
  return text;
}

// A host that has left a group stays in it for this service, so that no pipeline removes an
// instance. A new member counts at once, because a move may already have used it.
void pinFormerMembers(const Inventory& source, const Inventory& shared, const ServiceName& name,
                      PinnedInputs& pins) {
  for (const ServiceName& process : source.processesOf(name)) {
    const std::string& group = source.services.at(process).place.group;
    for (const auto& [host_name, host] : source.hosts)
      if (const Host* now = shared.findHost(host_name);
          now != nullptr && host.groups.contains(group) && !now->groups.contains(group))
        pins[fmt::format("{}{}/{}", kPinnedMember, group, host_name)] = "";
  }
}

// `member` is "GROUP/HOST".
void restoreMember(Inventory& inventory, const std::string& member) {
  const size_t slash = member.find('/');
  const std::string group = member.substr(0, slash);
  const auto host = inventory.hosts.find(HostName(member.substr(slash + 1)));
  if (host != inventory.hosts.end() && host->second.groups.insert(group).second)
    inventory.groups[group].push_back(host->first);
}

}  // namespace

std::set<std::string> templatesOf(const Inventory& inventory, const ServiceName& name) {
  std::set<std::string> names;
  for (const ServiceName& process : inventory.processesOf(name))
    if (const Manifest* manifest = inventory.findService(process)) {
      for (const ConfigFile& file : manifest->config) names.insert(file.template_name);
      for (const HttpRoute& route : manifest->routes) names.insert(route.page);
    }
  names.erase("");
  return names;
}

PinnedInputs findPins(const Inventory& source, const Inventory& shared, const ServiceName& name) {
  PinnedInputs pins;
  if (source.pinned.contains(name)) {
    pins = findPins(withPins(source, name), shared, name);
    for (const auto& one : source.pinned.at(name))
      if (one.first.starts_with(kPinnedGrant)) pins.insert(one);
    return pins;
  }
  for (const std::string& file : templatesOf(source, name))
    if (const std::string& text = source.templates.at(file).text;
        !shared.templates.contains(file) || shared.templates.at(file).text != text)
      pins[std::string(kPinnedTemplate) + file] = text;
  const std::string text = allTemplateText(source, name);
  const auto shared_layers = variableLayers(shared);
  for (const auto& [prefix, own] : variableLayers(source)) {
    const auto other = shared_layers.find(prefix);
    if (other == shared_layers.end()) continue;
    for (const Vars* vars : {own, other->second})
      for (const auto& [variable, node] : *vars)
        if (text.contains(variable) &&
            variableText(*own, variable) != variableText(*other->second, variable)) {
          pins[prefix + variable] = variableText(*own, variable);
          if (source.secrets.contains(variable)) pins[std::string(kPinnedSecret) + variable] = "";
        }
  }
  pinFormerMembers(source, shared, name, pins);
  return pins;
}

Grants grantsOf(const Inventory& inventory, const ServiceName& name) {
  const Inventory seen = withPins(inventory, name);
  const PinnedInputs pins =
      inventory.pinned.contains(name) ? inventory.pinned.at(name) : PinnedInputs();
  Grants grants;
  for (const ServiceName& process : seen.processesOf(name)) {
    grants[process] = valuesUsedBy(seen, seen.services.at(process)).names;
    const std::string prefix = fmt::format("{}{}/", kPinnedGrant, process);
    for (const auto& [key, text] : pins)
      if (key.starts_with(prefix)) grants[process].insert(key.substr(prefix.size()));
  }
  return grants;
}

PinnedInputs pinGrants(const Inventory& inventory, const Grants& grants) {
  PinnedInputs pins;
  for (const auto& [process, granted] : grants) {
    const ValueNames used = valuesUsedBy(inventory, inventory.services.at(process)).names;
    for (const std::string& value : granted)
      if (!used.contains(value))
        pins[fmt::format("{}{}/{}", kPinnedGrant, process, value)] = std::nullopt;
  }
  return pins;
}

Inventory withPins(Inventory inventory, const ServiceName& name) {
  const PinnedInputs pins = std::exchange(inventory.pinned, {})[name];
  for (const auto& [key, text] : pins) {
    if (key.starts_with(kPinnedGrant)) continue;
    if (key.starts_with(kPinnedTemplate)) {
      inventory.templates[key.substr(kPinnedTemplate.size())].text = text.value_or("");
    } else if (key.starts_with(kPinnedSecret)) {
      inventory.secrets.try_emplace(key.substr(kPinnedSecret.size()));
    } else if (key.starts_with(kPinnedMember)) {
      restoreMember(inventory, key.substr(kPinnedMember.size()));
    } else if (Vars* layer = layerOfPin(inventory, key)) {
      const std::string variable = key.substr(key.rfind('/') + 1);
      layer->erase(variable);
      Node map;
      if (Problems problems; text && parseYaml("value: " + *text, key, map, problems))
        layer->emplace(variable, *map.find("value"));
    }
  }
  return inventory;
}

}  // namespace cctl
