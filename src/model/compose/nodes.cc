#include "model/compose/nodes.h"

#include <algorithm>

namespace cctl::compose {

Node textNode(const Location& where, std::string text) {
  const bool quoted = text.empty();
  return {where, Node::Scalar{std::move(text), quoted}};
}

Node listNode(const Location& where, const Words& words) {
  Node::Sequence items;
  for (const std::string& word : words) items.push_back(textNode(where, word));
  return {where, std::move(items)};
}

Node mapNode(const Location& where,
             const std::vector<std::pair<std::string, std::string>>& members) {
  Node::Map map;
  for (const auto& [key, text] : members)
    if (!text.empty()) map.push_back({key, where, textNode(where, text)});
  return {where, std::move(map)};
}

const Node& memberOf(const Node& map, std::string_view key) {
  static const Node absent;
  const Node* found = map.find(key);
  return found != nullptr ? *found : absent;
}

void setMember(Node& map, const std::string& key, Node value) {
  const Location where = map.isNull() ? value.where() : map.where();
  Node::Map members = map.members();
  auto found = std::ranges::find(members, key, &Node::Member::key);
  if (found == members.end()) found = members.insert(found, Node::Member{key, value.where(), {}});
  found->value = std::move(value);
  map = Node(where, std::move(members));
}

void setMember(Node& map, const std::string& key, const std::string& inner_key, Node value) {
  Node inner = memberOf(map, key);
  setMember(inner, inner_key, std::move(value));
  setMember(map, key, std::move(inner));
}

void appendItem(Node& map, const std::string& key, Node item) {
  Node::Sequence items = memberOf(map, key).items();
  items.push_back(std::move(item));
  setMember(map, key, Node(items.front().where(), items));
}

Node::Sequence oneOrMore(const Node& node) {
  return node.isSequence() || node.isNull() ? node.items() : Node::Sequence{node};
}

}  // namespace cctl::compose
