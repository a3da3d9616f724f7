// Reports a name that the inventory lacks, with a hint at those that it has.
#pragma once

#include <fmt/format.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "model/config/inventory.h"
#include "model/core/problem.h"
#include "model/core/utf8.h"

namespace cctl {

template <typename Map>
std::vector<std::string> keysOf(const Map& map) {
  std::vector<std::string> keys;
  keys.reserve(map.size());
  for (const auto& [key, value] : map) {
    if constexpr (std::is_same_v<std::decay_t<decltype(key)>, std::string>)
      keys.push_back(key);
    else
      keys.push_back(key.str());
  }
  return keys;
}

// A hint compares the name with that of every host, and one node set can have 10,000 unknown names.
// So only the first problems get one.
inline bool isWorthSpellingHint(const Problems& problems) {
  constexpr size_t kMostHints = 50;
  return problems.size() < kMostHints;
}

inline void reportUnknownHost(const Inventory& inventory, std::string_view key,
                              const std::string& name, const Location& where, const char* advice,
                              Problems& problems) {
  problems.add(
      where, fmt::format("{}: there is no host \"{}\"", key, printable(name)),
      isWorthSpellingHint(problems) ? spellingHint(name, keysOf(inventory.hosts), advice) : advice);
}

}  // namespace cctl
