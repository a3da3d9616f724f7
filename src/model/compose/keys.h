// Reads the maps of a Compose file so that no key is dropped in silence.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "model/compose/document.h"
#include "model/compose/nodes.h"
#include "model/parse/schema.h"

namespace cctl::compose {

// What the readers of one service share.
struct Reading {
  const Document& document;
  const Machine& machine;
  Project& project;
  Problems& problems;  // invalid input
  Service& service;

  void refuse(const Location& where, std::string why, std::string hint = {}) const {
    service.refusals.push_back({where, std::move(why), std::move(hint)});
  }
  bool spend(size_t bytes, const Location& where) const {
    return project.budget.spend(bytes, where, problems);
  }
  // The entry of the top-level `section`. Reports it if there is none.
  const Node& definitionOf(const char* section, const std::string& name,
                           const Location& where) const;
};

// When it is destroyed, it lists the keys that nobody has asked for as ignored.
class Keys {
 public:
  // `node` is a map or null, and must outlive it.
  Keys(const Node& node, std::string path, const Reading& reading);
  Keys(const Keys&) = delete;
  Keys& operator=(const Keys&) = delete;
  ~Keys();

  // These give nothing for a key that is absent or null.
  const Node& get(std::string_view key);
  std::string text(std::string_view key);
  const Node::Sequence& list(std::string_view key);
  const Node::Map& entries(std::string_view key);
  Words words(std::string_view key);
  Keys map(std::string_view key) { return {get(key), nameOf(key), reading_}; }
  bool flag(std::string_view key, bool otherwise = false) {
    return parsed(key, parseFlag).value_or(otherwise);
  }
  std::optional<int64_t> number(std::string_view key);

  template <typename T>
  std::optional<T> parsed(std::string_view key, Result<T> (*parse)(std::string_view)) {
    if (get(key).isNull()) return std::nullopt;
    return readParsed(get(key), nameOf(key), parse, reading_.problems);
  }

  // Refuses the service for each of these keys that is set. Lists are separated by blanks.
  void refuse(std::string_view keys, const char* why);
  void ignore(std::string_view key, const char* consequence);
  // Any other key that nobody has asked for is a mistake.
  void allowOnly(std::string_view keys);

 private:
  std::string nameOf(std::string_view key) const;
  bool isSet(std::string_view key);
  const Location& placeOf(std::string_view key) const;

  const Node& node_;
  const std::string path_;
  const Reading& reading_;
  std::set<std::string> asked_;
};

}  // namespace cctl::compose
