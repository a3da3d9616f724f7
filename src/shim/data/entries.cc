#include "shim/data/entries.h"

#include <dirent.h>

#include <algorithm>
#include <cerrno>
#include <memory>

#include "base/split.h"
#include "model/core/account_paths.h"

namespace cctl::shim {

static bool isEmptyHome(const Fd& dir, std::string_view name) {
  if (name != paths::kHomeName) return false;
  const Fd home(::openat(dir.get(), paths::kHomeName, kOpenEntry | O_DIRECTORY));
  return home && entriesOf(home, "", 1) == std::vector<std::string>();
}

Result<std::vector<std::string>> entriesOf(const Fd& dir, const std::string& path, size_t limit) {
  const int copy = ::fcntl(dir.get(), F_DUPFD_CLOEXEC, 3);
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(copy), ::closedir);
  if (!stream) return failErrno(errno, path);
  std::vector<std::string> names;
  while (names.size() < limit) {
    errno = 0;
    const dirent* const entry = ::readdir(stream.get());
    if (!entry && errno != 0) return failErrno(errno, path);
    if (!entry) break;
    const std::string_view name = entry->d_name;
    if (name != "." && name != ".." && !name.starts_with(paths::kOwnEntryPrefix) &&
        !isEmptyHome(dir, name))
      names.emplace_back(name);
  }
  std::sort(names.begin(), names.end());
  return names;
}

Result<Fd> openDirBelow(const Fd& top, std::string_view path) {
  Fd dir(::openat(top.get(), ".", kOpenEntry | O_DIRECTORY));
  for (const auto& name : splitAt(path, "/")) {
    if (!dir || name.empty()) continue;
    if (name == "..") return fail(Code::kBadInput, "{} leads out of its directory", path);
    dir.reset(::openat(dir.get(), std::string(name).c_str(), kOpenEntry | O_DIRECTORY));
  }
  if (!dir) return failErrno(errno, std::string(path));
  return dir;
}

std::vector<std::string> entriesAt(const std::string& path, size_t limit) {
  const Fd dir(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return entriesOf(dir, path, limit).value_or(std::vector<std::string>());
}

}  // namespace cctl::shim
