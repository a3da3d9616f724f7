// Marked text remembers which variable each of its parts came from.
//
// Such a part is NUL NAME NUL VALUE NUL. No input has a NUL, so plain text is marked text too, and
// marked texts can be joined like any other.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace cctl::compose {

struct Origin {
  size_t size = 0;
  std::string name{};
};
using Origins = std::map<size_t, Origin>;  // by offset in the plain text

// Gives the name to those parts of `text` that have none.
std::string withOrigin(std::string_view name, std::string_view text);
std::string plainText(std::string_view marked);
Origins originsIn(std::string_view marked);
// `from` is an offset in the plain text.
std::string markedFrom(std::string_view marked, size_t from);

}  // namespace cctl::compose
