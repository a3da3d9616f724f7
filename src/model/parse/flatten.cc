#include "model/parse/flatten.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/json.h"

namespace cctl {
namespace {

// Quotes change the meaning only of words such as false, which this accepts.
bool needsNoQuotes(const std::string& text) {
  const auto safe = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("_./-+=%").contains(c);
  };
  return !text.empty() && text[0] != '%' && text.find_first_not_of("-.") != std::string::npos &&
         text != "null" && text != "Null" && text != "NULL" &&
         std::all_of(text.begin(), text.end(), safe);
}

std::string yamlWord(const std::string& text, bool quoted) {
  return !quoted && needsNoQuotes(text) ? text : dumpJson(Json(text));
}

// Only maps merge, so only their members get lines of their own.
void addBlockYaml(const Node& map, size_t indent, const std::string* own_file, std::string& text) {
  for (const Node::Member& member : map.members()) {
    const Node& value = member.value;
    text += std::string(indent, ' ') + yamlWord(member.key, false) + ":";
    if (!value.members().empty()) {
      text += '\n';
      addBlockYaml(value, indent + 2, own_file, text);
      continue;
    }
    text += " " + flowYaml(value);
    if (own_file != nullptr && value.where().file != *own_file)
      text += fmt::format("  # {}:{}", value.where().file, value.where().line);
    text += '\n';
  }
}

// `map` is a manifest, or an entry of its `vars_for`.
Node withSecretsHidden(const Node& map, const Inventory& inventory, const Manifest& manifest) {
  Node::Map keys = map.members();
  for (Node::Member& key : keys) {
    if (key.key == "vars_for") {
      Node::Sequence items = key.value.items();
      for (Node& item : items) item = withSecretsHidden(item, inventory, manifest);
      key.value = Node(key.value.where(), std::move(items));
    }
    if (key.key != "vars" && key.key != "env") continue;
    Node::Map entries = key.value.members();
    for (Node::Member& entry : entries)
      if (manifest.secrets.contains(entry.key) ||
          (key.key == "vars" && inventory.secrets.contains(entry.key)))
        entry.value = Node(entry.value.where(), Node::Scalar{"(secret)", true});
    key.value = Node(key.value.where(), std::move(entries));
  }
  return {map.where(), std::move(keys)};
}

}  // namespace

std::string flowYaml(const Node& node) {
  if (node.isScalar()) return node.isNull() ? "null" : yamlWord(node.text(), node.quoted());
  std::vector<std::string> parts;
  for (const Node& item : node.items()) parts.push_back(flowYaml(item));
  for (const Node::Member& member : node.members())
    parts.push_back(yamlWord(member.key, false) + ": " + flowYaml(member.value));
  if (node.isSequence()) return fmt::format("[{}]", fmt::join(parts, ", "));
  return fmt::format("{{{}}}", fmt::join(parts, ", "));
}

std::string writeYaml(const Node& root, bool origins) {
  if (root.members().empty()) return flowYaml(root) + "\n";
  std::string text;
  addBlockYaml(root, 0, origins ? &root.where().file : nullptr, text);
  return text;
}

Node sourceWithoutSecrets(const Inventory& inventory, const Manifest& manifest) {
  return withSecretsHidden(manifest.source, inventory, manifest);
}

std::map<std::string, std::string> flattenInventory(const Inventory& whole) {
  const Inventory& inventory = whole.asWritten();
  std::map<std::string, std::string> files{{"cluster.yaml", writeYaml(inventory.source)}};
  for (const auto& [name, manifest] : inventory.services)
    if (inventory.applicationOf(name) == name && !inventory.isGenerated(name))
      files[fmt::format("services/{}.yaml", name)] = writeYaml(manifest.source);
  for (const auto& [name, application] : inventory.applications)
    files[fmt::format("services/{}.yaml", name)] = writeYaml(application.source);
  for (const auto& [name, source] : inventory.templates)
    if (!inventory.consul || name != kConsulAgentTemplate) files["templates/" + name] = source.text;
  return files;
}

}  // namespace cctl
