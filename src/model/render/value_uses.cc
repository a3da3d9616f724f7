#include "model/render/value_uses.h"

#include <nlohmann/json.hpp>

#include "base/json.h"
#include "model/place/placement.h"
#include "model/render/member_uses.h"
#include "model/render/render.h"
#include "model/render/template_uses.h"
#include "model/render/variables.h"

namespace cctl {
namespace {

// `stored` is a part of storeVariables(), in which an unused item of a list is null.
void addValueNames(const std::string& path, const Json& stored, ValueNames& names) {
  names.insert(path);
  if (!stored.is_structured()) return;
  for (const auto& [key, part] : stored.items())
    if (stored.is_object() || !part.is_null())
      addValueNames(fmt::format("{}.{}", path, stored.is_object() ? key : "*"), part, names);
}

// Equal for hosts on which each tag leads to the same variable.
std::string scopeKeyOf(const Host& host) {
  std::string key = fmt::format("{};", fmt::join(host.groups, ","));
  for (const auto& [name, value] : host.labels) key += name + ",";
  return host.vars.empty() ? key : host.name.str();
}

void addUsesOnHost(const RenderInput& input, const std::vector<TemplateText>& texts,
                   ValueUses& all) {
  const TemplateContext scope = buildSharedScope(input);
  TemplateUses uses;
  for (const TemplateText& text : texts) addTemplateUses(text.text, scope, uses);
  for (const auto& [name, value] : *scope.object()->at("secret").object())
    if (uses.reached.contains(&value)) all.names.insert("secret." + name);
  const Json stored = storeVariables(scope.object()->at("vars"), uses);
  for (const auto& [name, value] : stored.at("vars").items()) {
    if (input.manifest->vars.contains(name)) continue;
    addValueNames("vars." + name, value, all.names);
    all.variables[name].insert(dumpJson(value));
  }
}

}  // namespace

ValueUses valuesUsedBy(const Inventory& inventory, Manifest manifest) {
  // The scope keeps the secrets of backups, so that a section that reaches one is noticed.
  RenderInput input = sampleInput(inventory, manifest);
  manifest.backup.reset();
  const std::vector<TemplateText> texts = templateTexts(manifest, inventory.templates);
  ValueUses all;
  for (const std::string& name : membersNamedIn(texts, "secret"))
    all.names.insert("secret." + name);
  // A variable of `vars_for` still counts below if it overrides one of the inventory.
  for (const std::string& name : membersNamedIn(texts, "vars"))
    if (!manifest.setsVariable(name)) all.names.insert("vars." + name);
  std::set<std::string> scopes;
  for (const HostName& host : eligibleHosts(inventory, manifest)) {
    input.host = host;
    if (scopes.insert(scopeKeyOf(inventory.hosts.at(host))).second)
      addUsesOnHost(input, texts, all);
  }
  return all;
}

}  // namespace cctl
