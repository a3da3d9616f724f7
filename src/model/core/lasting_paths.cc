#include "model/core/lasting_paths.h"

#include <algorithm>
#include <array>

namespace cctl {

std::vector<std::string> lastingPaths(std::vector<std::string> shared) {
  std::erase_if(shared, [](const std::string& path) {
    return std::ranges::any_of(std::array{"/cache/", "/log/", "/logs/", "/run/", "/tmp/"},
                               [whole = "/" + path + "/"](const char* name) {
                                 return whole.find(name) != std::string::npos;
                               });
  });
  return shared;
}

}  // namespace cctl
