#include "model/render/variables.h"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace cctl {
namespace {

template <typename Part>
std::string pathBelow(const std::string& path, const Part& part) {
  return fmt::format("{}{}{}", path, path.empty() ? "" : ".", part);
}

Json storeValue(const TemplateValue& value, const std::string& path, const TemplateUses& uses,
                VariablePaths& false_vars) {
  if (const auto* object = value.object()) {
    Json json = Json::object();
    for (const auto& [name, member] : *object)
      if (uses.reached.contains(&member))
        json[name] = storeValue(member, pathBelow(path, name), uses, false_vars);
    return json;
  }
  if (const auto* list = value.list()) {
    Json json = Json::array();
    for (const TemplateValue& item : *list)
      json.push_back(storeValue(item, pathBelow(path, json.size()), uses, false_vars));
    return json;
  }
  // An item that no tag names only adds to the length of its list.
  if (!uses.reached.contains(&value)) return nullptr;
  const TemplateValue::Flag* flag = value.flag();
  if (flag == nullptr) return *value.text();
  if (flag->text.empty()) return nullptr;
  if (flag->truth || flag->text == "false") return flag->truth;
  false_vars.insert(path);
  return flag->text;
}

TemplateValue restoreValue(const Json& json, const std::string& path,
                           const VariablePaths& false_vars) {
  if (json.is_null()) return TemplateValue::Flag{"", false};
  if (json.is_boolean()) return TemplateValue::Flag{json.dump(), json.get<bool>()};
  if (json.is_array()) {
    TemplateValue::List list;
    for (const Json& item : json)
      list.push_back(restoreValue(item, pathBelow(path, list.size()), false_vars));
    return list;
  }
  if (json.is_object()) {
    TemplateValue::Object object;
    for (const auto& [name, member] : json.items())
      object[name] = restoreValue(member, pathBelow(path, name), false_vars);
    return object;
  }
  std::string text = json.is_string() ? json.get<std::string>() : json.dump();
  if (false_vars.contains(path)) return TemplateValue::Flag{std::move(text), false};
  return text;
}

Node unquoted(const Node& node, const std::string& path, const VariablePaths& paths) {
  if (node.isScalar())
    return paths.contains(path) ? Node(node.where(), Node::Scalar{node.text(), false}) : node;
  if (node.isSequence()) {
    Node::Sequence items;
    for (const Node& item : node.items())
      items.push_back(unquoted(item, pathBelow(path, items.size()), paths));
    return {node.where(), std::move(items)};
  }
  Node::Map members = node.members();
  for (Node::Member& member : members)
    member.value = unquoted(member.value, pathBelow(path, member.key), paths);
  return {node.where(), std::move(members)};
}

// No variable's name has a slash.
constexpr char kPathOfVarsFor[] = "/vars_for";

void addFalsePaths(const Node& node, const std::string& path, VariablePaths& paths) {
  if (node.isScalar() && isCapitalizedFalse(node)) paths.insert(path);
  for (size_t i = 0; i < node.items().size(); ++i)
    addFalsePaths(node.items()[i], pathBelow(path, i), paths);
  for (const Node::Member& member : node.members())
    addFalsePaths(member.value, pathBelow(path, member.key), paths);
}

}  // namespace

TemplateValue templateValueOf(const Node& node) {
  if (node.isSequence()) {
    TemplateValue::List list;
    for (const Node& item : node.items()) list.push_back(templateValueOf(item));
    return list;
  }
  if (node.isMap()) {
    TemplateValue::Object object;
    for (const Node::Member& member : node.members())
      object[member.key] = templateValueOf(member.value);
    return object;
  }
  const std::string& text = node.text();
  const bool flag = text.empty() || text == "true" || text == "false" || isCapitalizedFalse(node);
  if (flag && !node.quoted()) return TemplateValue::Flag{text, text == "true"};
  return text;
}

bool isCapitalizedFalse(const Node& node) {
  return !node.quoted() && (node.text() == "False" || node.text() == "FALSE");
}

bool hasScalar(const Node& node, const std::function<bool(const Node&)>& test) {
  if (node.isScalar()) return test(node);
  const auto inItem = [&](const Node& item) { return hasScalar(item, test); };
  const auto inMember = [&](const Node::Member& member) { return inItem(member.value); };
  return std::any_of(node.items().begin(), node.items().end(), inItem) ||
         std::any_of(node.members().begin(), node.members().end(), inMember);
}

void addSectionVariables(const Node& node, const TemplateValue& value, const std::string& path,
                         const TemplateUses& uses, std::vector<SectionVariable>& found) {
  if (node.isScalar() && uses.deciding.contains(&value)) found.push_back({path, &node});
  for (size_t i = 0; i < node.items().size(); ++i)
    addSectionVariables(node.items()[i], value.list()->at(i), pathBelow(path, i), uses, found);
  for (const Node::Member& member : node.members())
    addSectionVariables(member.value, value.object()->at(member.key), pathBelow(path, member.key),
                        uses, found);
}

Json storeVariables(const TemplateValue& vars, const TemplateUses& uses) {
  VariablePaths false_vars;
  Json stored{{"vars", storeValue(vars, "", uses, false_vars)}};
  if (!false_vars.empty()) stored[kFalseVarsKey] = false_vars;
  return stored;
}

VariablePaths readFalseVars(const Json& object) {
  VariablePaths paths;
  if (const auto list = object.find(kFalseVarsKey); list != object.end())
    for (const Json& path : *list)
      if (path.is_string()) paths.insert(path.get<std::string>());
  return paths;
}

TemplateValue restoreVariables(const Json& vars, const VariablePaths& false_vars) {
  return restoreValue(vars, "", false_vars);
}

void copyVariable(const Json& from, const std::string& name, Json& to) {
  const auto is_part = [&](const std::string& path) {
    return path == name || path.starts_with(name + ".");
  };
  VariablePaths false_vars = readFalseVars(to);
  std::erase_if(false_vars, is_part);
  for (const std::string& path : readFalseVars(from))
    if (is_part(path)) false_vars.insert(path);
  to.at("vars").update({{name, from.at("vars").at(name)}}, true);
  to.erase(kFalseVarsKey);
  if (!false_vars.empty()) to[kFalseVarsKey] = false_vars;
}

VariablePaths falsePathsInVarsFor(const Node& manifest) {
  VariablePaths paths;
  if (const Node* entries = manifest.find("vars_for"))
    addFalsePaths(*entries, kPathOfVarsFor, paths);
  return paths;
}

Node withFalseVars(const Node& manifest, const VariablePaths& false_vars) {
  Node::Map members = manifest.members();
  for (Node::Member& member : members) {
    if (member.key == "vars") member.value = unquoted(member.value, "", false_vars);
    if (member.key == "vars_for") member.value = unquoted(member.value, kPathOfVarsFor, false_vars);
  }
  return {manifest.where(), std::move(members)};
}

}  // namespace cctl
