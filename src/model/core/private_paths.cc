#include "model/core/private_paths.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <span>

#include "model/core/utf8.h"

namespace cctl {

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
