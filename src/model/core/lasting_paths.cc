#include "model/core/lasting_paths.h"

#include <algorithm>
#include <array>

namespace cctl {
namespace {

bool isDateOrNumber(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789-_.T:") == std::string_view::npos;
}

bool isCore(std::string_view name) {
  return name == "core" || (name.starts_with("core.") && isDateOrNumber(name.substr(5)));
}

}  // namespace

bool isLog(std::string_view name) {
  for (const std::string_view suffix : {".gz", ".bz2", ".xz", ".zst"})
    if (name.ends_with(suffix)) name.remove_suffix(suffix.size());
  for (const std::string level : {".INFO", ".WARNING", ".ERROR", ".FATAL"})
    if (name.ends_with(level) || name.contains(".log" + level + ".")) return true;
  constexpr std::string_view kLog = ".log";
  const size_t at = name.rfind(kLog);
  return name.ends_with(kLog) ||
         (at != std::string_view::npos && isDateOrNumber(name.substr(at + kLog.size())));
}

bool isDispensablePath(const std::string& path) {
  return std::ranges::any_of(
      std::array{"/.cache/", "/cache/", "/log/", "/logs/", "/run/", "/tmp/"},
      [whole = "/" + path + "/"](const char* name) { return whole.contains(name); });
}

bool isTransientFile(const std::string& name) {
  return std::ranges::any_of(std::array{".pid", ".lock", "-shm", "-wal", "-journal"},
                             [&](const char* suffix) { return name.ends_with(suffix); });
}

bool isDispensableFile(const std::string& name, uint64_t size) {
  return isTransientFile(name) || isLog(name) || isCore(name) || name == ".gitignore" ||
         (name.starts_with('.') && size == 0);
}

bool isDebris(const std::string& name, bool is_directory) {
  if (is_directory) return name == "__pycache__" || name == ".npm" || name == ".java";
  return name.ends_with(".hprof") || name.ends_with(".heapsnapshot") || name.ends_with("_log") ||
         name == "erl_crash.dump" || name == "nohup.out" || name == "pid" ||
         (name.starts_with('.') && name.ends_with("_history"));
}

std::vector<std::string> lastingPaths(std::vector<std::string> shared) {
  std::erase_if(shared, isDispensablePath);
  return shared;
}

}  // namespace cctl
