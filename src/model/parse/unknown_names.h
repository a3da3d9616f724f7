// Reports a name that the inventory lacks, with a hint at those that it has.
#pragma once

#include <fmt/format.h>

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

inline Problem unknownHost(const Inventory& inventory, std::string_view key,
                           const std::string& name, const Location& where, const char* advice) {
  return {where, fmt::format("{}: there is no host \"{}\"", key, printable(name)),
          spellingHint(name, keysOf(inventory.hosts), advice)};
}

}  // namespace cctl
