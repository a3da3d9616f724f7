#include "shim/os/core_pattern.h"

#include "base/file.h"

namespace cctl::shim {

std::string CorePattern::fixedDir() const {
  if (!text.starts_with('/') || !writes()) return "";
  const std::string dir = text.substr(0, text.rfind('/'));
  return dir.contains('%') ? "" : dir;
}

CorePattern readCorePattern(const std::string& proc) {
  const auto setting = [&](const char* name) {
    const std::string text = readFile(proc + "/sys/kernel/" + name, 4096).value_or("");
    return text.substr(0, text.find('\n'));
  };
  return {setting("core_pattern"), setting("core_uses_pid") == "1"};
}

}  // namespace cctl::shim
