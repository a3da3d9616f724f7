#include "model/core/mapped_path.h"

#include <vector>

#include "base/split.h"
#include "model/core/host_paths.h"

namespace cctl {

std::string pathInRelease(std::string_view path, std::string_view service,
                          std::string_view version) {
  const auto below = [path](const std::string& dir) {
    const size_t at = path.find(dir + "/");
    return at == std::string_view::npos ? std::string_view() : path.substr(at + dir.size() + 1);
  };
  if (const std::string_view inside = below(paths::releaseDir("", service, version));
      !inside.empty())
    return std::string(inside);
  // INDEX/generations/NUMBER/release/…
  const std::string_view linked = below(paths::instancesDir("", service));
  const std::vector<std::string_view> parts = splitAt(linked, "/");
  if (parts.size() < 5 || parts[1] != "generations" || parts[3] != "release") return {};
  return std::string(linked.substr(static_cast<size_t>(parts[4].data() - linked.data())));
}

}  // namespace cctl
