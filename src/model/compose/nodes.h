// Builds and edits YAML trees.
#pragma once

#include <string>

#include "model/compose/words.h"
#include "model/core/node.h"

namespace cctl::compose {

Node textNode(const Location& where, std::string text);
Node listNode(const Location& where, const Words& words);
// Omits the members whose text is empty.
Node mapNode(const Location& where,
             const std::vector<std::pair<std::string, std::string>>& members);

// Null if it is absent.
const Node& memberOf(const Node& map, std::string_view key);
// Each makes `map` a map if it is null. An existing key keeps its position.
void setMember(Node& map, const std::string& key, Node value);
void setMember(Node& map, const std::string& key, const std::string& inner_key, Node value);
void appendItem(Node& map, const std::string& key, Node item);
// The items of a list, a single value, or nothing for null.
Node::Sequence oneOrMore(const Node& node);

}  // namespace cctl::compose
