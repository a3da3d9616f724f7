// The files of a release that only the shim and the service's group can read on a host. All others
// are public, because a web server may serve them.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cctl {

inline bool isDotenvName(std::string_view path) {
  constexpr std::array kSamples{".example", ".sample", ".template", ".dist"};
  const std::string_view name = path.substr(path.rfind('/') + 1);
  return (name.ends_with(".env") || name.starts_with(".env.")) &&
         std::ranges::none_of(kSamples, [&](const char* end) { return name.ends_with(end); });
}

inline constexpr uint64_t kLargestKeyFile = 32U << 10U;
// PEM, also inside JSON. A program that only mentions the header has no base64 after it.
bool hasPrivateKey(std::string_view text);

// Says what the marks of a release mean; empty if it has none.
std::string describePrivatePaths(const std::vector<std::string>& marked);

// `marked` has the sorted paths of private files and directories. Some files need no mark, because
// their name suffices.
inline bool isPrivatePath(const std::vector<std::string>& marked, std::string_view path) {
  if (isDotenvName(path) || path.starts_with(".git/") || path.contains("/.git/")) return true;
  for (size_t end = path.size(); !marked.empty() && end != std::string_view::npos;
       end = path.rfind('/', end - 1))
    if (std::binary_search(marked.begin(), marked.end(), path.substr(0, end))) return true;
  return false;
}

}  // namespace cctl
