// The byte order mark, with which editors on Windows begin a UTF-8 file.
#pragma once

#include <string_view>

namespace cctl {

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

// A file that was converted twice has two.
inline std::string_view withoutByteOrderMark(std::string_view text) {
  while (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  return text;
}

}  // namespace cctl
