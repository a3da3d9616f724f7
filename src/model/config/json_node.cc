#include "model/config/json_node.h"

#include <nlohmann/json.hpp>

namespace cctl {

Node nodeAt(const Location& where, const Json& json) {
  if (json.is_string()) return {where, Node::Scalar{json.get<std::string>(), true}};
  if (json.is_primitive()) return {where, Node::Scalar{dumpJson(json)}};
  if (json.is_array()) {
    std::vector<Node> items;
    for (const Json& item : json) items.push_back(nodeAt(where, item));
    return {where, std::move(items)};
  }
  Node::Map members;
  for (const auto& [key, value] : json.items())
    members.push_back({key, where, nodeAt(where, value)});
  return {where, std::move(members)};
}

}  // namespace cctl
