#include "shim/releases/discarded.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

constexpr char kDiscardedPrefix[] = ".discarded-";

std::vector<std::string> discardedIn(const std::string& dir) {
  std::vector<std::string> found;
  for (const std::string& name : listDir(dir).value_or(std::vector<std::string>()))
    if (name.starts_with(kDiscardedPrefix)) found.push_back(paths::join(dir, name));
  return found;
}

}  // namespace

Result<void> discardDir(const std::string& path, const std::string& instance_dir) {
  if (::rmdir(path.c_str()) == 0 || errno == ENOENT) return {};
  const std::string aside = paths::join(instance_dir, kDiscardedPrefix + randomHex(6));
  if (::rename(path.c_str(), aside.c_str()) != 0) return failErrno(errno, path);
  return {};
}

void removeDiscarded(Background& background, const std::string& instance_dir) {
  if (discardedIn(instance_dir).empty()) return;
  background.begin([instance_dir] {
    bool removed_all = true;
    for (const std::string& path : discardedIn(instance_dir))
      removed_all = removeTree(path).has_value() && removed_all;
    return removed_all;
  });
}

}  // namespace cctl::shim
