#include "model/parse/merge.h"

#include <algorithm>
#include <string>

#include "model/parse/schema.h"

namespace cctl {
namespace {

// Paths are those of MapReader; "*" stands for any key.

// Maps that replace the inherited one. An environment must never inherit another one's hosts.
constexpr std::string_view kReplacedMaps[] = {"cluster:hosts", "cluster:registry.password",
                                              "*:secrets.*", "*:secrets_from"};

// At `path`, a value that is not a map is short for {key: value}.
struct ShortForm {
  std::string_view path;
  std::string_view key;
};
constexpr ShortForm kShortForms[] = {
    {"cluster:groups.*", "hosts"},      {"cluster:serve.route", "host"},
    {"service:ports.*", "port"},        {"service:hooks.*", "run"},
    {"service:check", "run"},           {"service:schedule", "cron"},
    {"service:restart.memory", "above"}};

// In the map at `path`, setting `key` drops the inherited keys that cannot be combined with it.
struct Alternative {
  std::string_view path;
  std::string_view key;
  std::string_view drops[6];
};
constexpr Alternative kAlternatives[] = {
    {"service:place", "hosts", {"group", "count", "spread"}},
    {"service:place", "group", {"hosts"}},
    {"service:place", "count", {"per_host"}},
    {"service:place", "per_host", {"count"}},
    {"service:reload", "signal", {"run", "timeout"}},
    {"service:reload", "run", {"signal"}},
    {"service:health.*", "http", {"tcp", "exec", "notify"}},
    {"service:health.*", "tcp", {"http", "exec", "notify", "host", "status"}},
    {"service:health.*", "exec", {"tcp", "http", "notify", "host", "status"}},
    {"service:health.*", "notify", {"tcp", "http", "exec", "host", "status", "timeout"}}};

// A process is merged again, over its application, so a null in it must last until then.
enum class Nulls { kRemove, kKeep };

Node mergeValues(const Node& base, const Node& over, const std::string& path, Nulls nulls);

bool isDropped(const std::string& key, const Node& over, const std::string& path) {
  return std::any_of(std::begin(kAlternatives), std::end(kAlternatives), [&](const auto& rule) {
    const Node* set = over.find(rule.key);
    return set != nullptr && !set->isNull() && matchesPath(rule.path, path) &&
           std::find(std::begin(rule.drops), std::end(rule.drops), key) != std::end(rule.drops);
  });
}

Node::Map mergeMembers(const Node& base, const Node& over, const std::string& path,
                       Nulls nulls = Nulls::kRemove) {
  Node::Map members;
  for (const Node::Member& member : base.members()) {
    const Node* value = over.find(member.key);
    if (value == nullptr && !isDropped(member.key, over, path)) members.push_back(member);
    if (value == nullptr || value->isNull()) continue;
    const char separator = !path.contains(':') ? ':' : '.';
    const std::string inner =
        path == "service:processes" ? "service" : path + separator + member.key;
    members.push_back({member.key, member.where,
                       mergeValues(member.value, *value, inner,
                                   inner == "service:processes" ? Nulls::kKeep : nulls)});
  }
  for (const Node::Member& member : over.members())
    if (member.value.isNull() ? nulls == Nulls::kKeep : base.find(member.key) == nullptr)
      members.push_back(member);
  return members;
}

Node longForm(const Node& node, const std::string& path) {
  if (node.isMap()) return node;
  for (const ShortForm& form : kShortForms)
    if (matchesPath(form.path, path))
      return {node.where(), Node::Map{{std::string(form.key), node.where(), node}}};
  return node;
}

// Hidden names add up, so that an environment cannot reveal an inherited value by accident.
Node mergeSecretLists(const Node& base, const Node& over, const std::string& path) {
  Node::Sequence names;
  Node sources(over.where(), Node::Map());
  for (const Node* side : {&base, &over})
    for (const Node& item : side->isMap() ? Node::Sequence{*side} : side->items()) {
      if (item.isMap())
        sources = Node(item.where(), mergeMembers(sources, item, path));
      else if (std::find(names.begin(), names.end(), item) == names.end())
        names.push_back(item);
    }
  if (!sources.members().empty()) names.push_back(std::move(sources));
  return {over.where(), std::move(names)};
}

Node mergeValues(const Node& base, const Node& over, const std::string& path, Nulls nulls) {
  if (matchesPath("*:secrets", path) && !over.isScalar() &&
      (base.isSequence() || over.isSequence()))
    return mergeSecretLists(base, over, path);
  const bool replaced =
      std::any_of(std::begin(kReplacedMaps), std::end(kReplacedMaps),
                  [&](std::string_view pattern) { return matchesPath(pattern, path); });
  if (replaced || (!base.isMap() && !over.isMap())) return over;
  const Node base_map = longForm(base, path);
  const Node over_map = longForm(over, path);
  if (!base_map.isMap() || !over_map.isMap()) return over;
  return {over.where(), mergeMembers(base_map, over_map, path, nulls)};
}

}  // namespace

Node mergeManifest(const Node& manifest, const Node& overrides) {
  return {manifest.where(), mergeMembers(manifest, overrides, "service")};
}

Node mergeCluster(const Node& base, const Node& over) {
  return mergeValues(base, over, "cluster", Nulls::kRemove);
}

Node withoutKeys(const Node& map, std::initializer_list<std::string_view> keys) {
  if (!map.isMap()) return map;
  Node::Map members = map.members();
  std::erase_if(members, [&](const Node::Member& member) {
    return std::find(keys.begin(), keys.end(), member.key) != keys.end();
  });
  return {map.where(), std::move(members)};
}

}  // namespace cctl
