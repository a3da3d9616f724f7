#include "model/core/private_paths.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cctype>
#include <span>

#include "model/core/utf8.h"

namespace cctl {

bool hasPrivateKey(std::string_view text) {
  constexpr size_t kShortestKeyLine = 40;
  constexpr std::string_view kHeaderEnd = "PRIVATE KEY-----";
  const auto is_base64 = [](unsigned char c) { return std::isalnum(c) || c == '+' || c == '/'; };
  for (size_t at = 0; (at = text.find(kHeaderEnd)) != std::string_view::npos;) {
    text.remove_prefix(
        std::min(text.find_first_not_of("\\ \t\r\n", at + kHeaderEnd.size()), text.size()));
    if (text.starts_with("Proc-Type:") ||
        (text.size() >= kShortestKeyLine &&
         std::ranges::all_of(text.substr(0, kShortestKeyLine), is_base64)))
      return true;
  }
  return false;
}

std::string describePrivatePaths(const std::vector<std::string>& marked) {
  constexpr size_t kMostNamed = 5;
  if (marked.empty()) return "";
  const std::span named(marked.data(), std::min(marked.size(), kMostNamed));
  return fmt::format(
      "only the service's own user can read {}{}, and workers of another user cannot; a chmod of "
      "such a file needs a new version",
      printable(fmt::format("{}", fmt::join(named, ", ")), 500),
      marked.size() > kMostNamed ? fmt::format(" and {} more", marked.size() - kMostNamed) : "");
}

}  // namespace cctl
