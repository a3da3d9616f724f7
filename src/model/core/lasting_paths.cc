#include "model/core/lasting_paths.h"

#include <algorithm>
#include <array>

namespace cctl {

bool isDispensablePath(const std::string& path) {
  return std::ranges::any_of(std::array{"/.cache/", "/cache/", "/log/", "/logs/", "/run/", "/tmp/"},
                             [whole = "/" + path + "/"](const char* name) {
                               return whole.find(name) != std::string::npos;
                             });
}

bool isTransientFile(const std::string& name) {
  return std::ranges::any_of(std::array{".pid", ".lock", "-shm", "-wal", "-journal"},
                             [&](const char* suffix) { return name.ends_with(suffix); });
}

bool isDispensableFile(const std::string& name, uint64_t size) {
  return isTransientFile(name) || name.ends_with(".log") || name == ".gitignore" ||
         (name.starts_with('.') && size == 0);
}

std::vector<std::string> lastingPaths(std::vector<std::string> shared) {
  std::erase_if(shared, isDispensablePath);
  return shared;
}

}  // namespace cctl
