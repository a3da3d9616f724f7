#include "shim/os/discarded.h"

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

Result<void> discardDir(const std::string& path, const std::string& parent) {
  if (::rmdir(path.c_str()) == 0 || errno == ENOENT) return {};
  const std::string aside = paths::join(parent, kDiscardedPrefix + randomHex(6));
  if (::rename(path.c_str(), aside.c_str()) != 0) return failErrno(errno, path);
  return {};
}

void removeDiscarded(Background& background, const std::string& parent) {
  if (discardedIn(parent).empty()) return;
  background.begin([parent] {
    bool removed_all = true;
    for (const std::string& path : discardedIn(parent))
      removed_all = removeTree(path).has_value() && removed_all;
    return removed_all;
  });
}

}  // namespace cctl::shim
