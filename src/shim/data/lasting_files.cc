#include "shim/data/lasting_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>

#include "base/file.h"
#include "model/core/account_paths.h"
#include "model/core/lasting_paths.h"
#include "model/core/utf8.h"
#include "shim/data/entries.h"

namespace cctl::shim {
namespace {

constexpr int kDeepestLastingFile = 64;

bool isDispensableEntry(const std::string& name, const struct stat& info, Debris debris) {
  if (debris == Debris::kIgnored && isDebris(name, S_ISDIR(info.st_mode))) return true;
  return S_ISDIR(info.st_mode) ? isDispensablePath(name)
                               : isDispensableFile(name, static_cast<uint64_t>(info.st_size));
}

// The paths of `all` below the directory `name`, relative to it.
std::vector<std::string> pathsBelow(const std::string& name, const std::vector<std::string>& all) {
  if (name == ".") return all;
  std::vector<std::string> below;
  for (const std::string& path : all)
    if (path.starts_with(name + "/")) below.push_back(path.substr(name.size() + 1));
  return below;
}

// The first file at or below `path`, or nothing. A directory that the request names always counts.
std::string lastingFileIn(const Fd& dir, const std::string& path, int depth, bool is_named,
                          const std::vector<std::string>& skipped, Debris debris) {
  std::string name = path.substr(0, path.find('/'));
  struct stat info{};
  if (std::ranges::count(skipped, name) > 0 ||
      ::fstatat(dir.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0 ||
      S_ISSOCK(info.st_mode) || S_ISFIFO(info.st_mode) ||
      (!is_named && isDispensableEntry(name, info, debris)))
    return {};
  const Fd below(::openat(dir.get(), name.c_str(), kOpenEntry | O_DIRECTORY));
  if (!below || depth == kDeepestLastingFile) return name;
  const bool goes_on = path != name;
  // Programs keep their caches and settings anywhere in a home, but their data only in these two.
  if (!goes_on && depth == 1 && name == paths::kHomeName && debris == Debris::kIgnored) {
    for (const char* kept : {".local/share", ".local/state"})
      if (const auto found = lastingFileIn(below, kept, depth + 1, true, {}, debris);
          !found.empty())
        return fmt::format("{}/{}", name, found);
    return {};
  }
  const auto entries = goes_on ? std::vector{path.substr(name.size() + 1)} : entriesOf(below, name);
  if (!entries) return name;
  for (const std::string& entry : *entries)
    if (const auto found =
            lastingFileIn(below, entry, depth + 1, goes_on, pathsBelow(name, skipped), debris);
        !found.empty())
      return fmt::format("{}/{}", name, found);
  return {};
}

}  // namespace

Result<std::vector<std::string>> findLastingFiles(const std::string& dir,
                                                  const std::vector<std::string>& tops,
                                                  const std::vector<std::string>& skipped,
                                                  Debris debris) {
  std::vector<std::string> files;
  if (tops.empty() || !exists(dir)) return files;
  CCTL_TRY(const Fd data, openFile(dir, O_RDONLY | O_DIRECTORY));
  for (const std::string& top : tops) {
    if (top.empty() || top.starts_with('/') || fmt::format("/{}/", top).contains("/../"))
      return fail(Code::kBadInput, "\"{}\" is no path in the data directory", printable(top));
    const std::string found = lastingFileIn(data, top, 0, true, skipped, debris);
    const std::string name = printable(found.substr(found.starts_with("./") ? 2 : 0));
    if (!found.empty() && (top != "." || std::ranges::count(files, name) == 0))
      files.push_back(name);
  }
  return files;
}

}  // namespace cctl::shim
