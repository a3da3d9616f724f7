#include "model/compose/keys.h"

#include <algorithm>

#include "base/split.h"

namespace cctl::compose {
namespace {

void checkKind(const Node& node, bool fits, const std::string& what, const char* expected,
               Problems& problems) {
  if (!fits && !node.isNull())
    problems.add(node.where(), fmt::format("{}: expected {}, found {}", printable(what), expected,
                                           node.kindName()));
}

}  // namespace

const Node& Reading::definitionOf(const char* section, const std::string& name,
                                  const Location& where) const {
  const Node& all = memberOf(document.root, section);
  if (all.find(name) == nullptr && name != "default")
    problems.add(where, fmt::format("\"{}\" is not defined", printable(name)),
                 fmt::format("add it to the top-level `{}`", section));
  return memberOf(all, name);
}

Keys::Keys(const Node& node, std::string path, const Reading& reading)
    : node_(node), path_(std::move(path)), reading_(reading) {
  checkKind(node, node.isMap(), path_.empty() ? reading.service.name : path_, "a map",
            reading.problems);
}

Keys::~Keys() {
  for (const Node::Member& member : node_.members())
    if (!asked_.contains(member.key) && !member.key.starts_with("x-"))
      reading_.project.ignored.add(member.where, printable(nameOf(member.key)));
}

std::string Keys::nameOf(std::string_view key) const {
  return fmt::format("{}{}{}", path_, path_.empty() ? "" : ".", key);
}

const Location& Keys::placeOf(std::string_view key) const {
  return std::ranges::find(node_.members(), key, &Node::Member::key)->where;
}

const Node& Keys::get(std::string_view key) {
  asked_.emplace(key);
  return memberOf(node_, key);
}

std::string Keys::text(std::string_view key) {
  checkKind(get(key), get(key).isScalar(), nameOf(key), "a single value", reading_.problems);
  return get(key).text();
}

const Node::Sequence& Keys::list(std::string_view key) {
  checkKind(get(key), get(key).isSequence(), nameOf(key), "a list", reading_.problems);
  return get(key).items();
}

const Node::Map& Keys::entries(std::string_view key) {
  checkKind(get(key), get(key).isMap(), nameOf(key), "a map", reading_.problems);
  return get(key).members();
}

Words Keys::words(std::string_view key) {
  Words all;
  for (const Node& item : list(key))
    if (auto word = readText(item, nameOf(key), reading_.problems)) all.push_back(std::move(*word));
  return all;
}

std::optional<int64_t> Keys::number(std::string_view key) {
  if (get(key).isNull()) return std::nullopt;
  return readInteger(get(key), nameOf(key), 0, INT32_MAX, reading_.problems);
}

bool Keys::isSet(std::string_view key) {
  const Node& value = get(key);
  return !value.items().empty() || !value.members().empty() ||
         (!value.text().empty() && parseFlag(value.text()).value_or(true));
}

void Keys::refuse(std::string_view keys, const char* why) {
  for (const std::string_view key : splitAt(keys, " "))
    if (isSet(key)) reading_.refuse(placeOf(key), fmt::format("{}: {}", nameOf(key), why));
}

void Keys::ignore(std::string_view key, const char* consequence) {
  if (isSet(key)) reading_.project.ignored.add(placeOf(key), nameOf(key), consequence);
}

void Keys::allowOnly(std::string_view keys) {
  Words known(asked_.begin(), asked_.end());
  for (const std::string_view key : splitAt(keys, " ")) known.emplace_back(key);
  for (const Node::Member& member : node_.members())
    if (std::ranges::count(known, member.key) == 0 && !member.key.starts_with("x-"))
      reading_.problems.add(
          member.where,
          fmt::format("unknown key \"{}\"",
                      printable(nameOf(member.key.substr(0, member.key.find('='))))),
          spellingHint(member.key, known, "check its indentation, or remove it"));
}

}  // namespace cctl::compose
