// Splits text without copying it.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

namespace cctl {

// Splits at each of the characters, and keeps empty parts.
inline std::vector<std::string_view> splitAt(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> parts;
  for (size_t from = 0; from <= text.size();) {
    const size_t end = std::min(text.find_first_of(separators, from), text.size());
    parts.push_back(text.substr(from, end - from));
    from = end + 1;
  }
  return parts;
}

}  // namespace cctl
