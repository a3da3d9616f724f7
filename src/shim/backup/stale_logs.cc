#include "shim/backup/stale_logs.h"

#include <sys/stat.h>

#include "shim/container/layer_scan.h"
#include "shim/os/file_time.h"

namespace cctl::shim {
namespace {

LoggedDatabase examineWithLog(const std::string& database) {
  const auto examine = [](const std::string& path) -> LoggedDatabase::File {
    struct stat info{};
    if (::lstat(path.c_str(), &info) != 0 || info.st_size == 0) return {};
    return {info.st_ino, wallTimeOf(info.st_mtim)};
  };
  return {examine(database), examine(database + "-wal")};
}

// SQLite itself keeps the file, and writes to the log first.
bool isLogStale(const LoggedDatabase& before, const LoggedDatabase& after) {
  if (after.main.inode != before.main.inode) return after.log.inode == before.log.inode;
  return after.main != before.main && after.log == before.log;
}

}  // namespace

LoggedDatabases findLoggedDatabases(const std::string& dir) {
  LoggedDatabases found;
  for (const FoundDatabase& one : findDatabases(dir))
    if (const LoggedDatabase files = examineWithLog(dir + one.path); files.log.inode != 0)
      found.emplace(one.path, files);
  return found;
}

Result<void> checkNoStaleLog(const std::string& dir, const LoggedDatabases& before) {
  for (const auto& [path, files] : before)
    if (isLogStale(files, examineWithLog(dir + path)))
      return fail(Code::kFailed,
                  "load has replaced {0} but left {0}-wal, which would overwrite the loaded data; "
                  "let `load` first run 'rm -f {0} {0}-*', and apply. That makes a new snapshot, "
                  "so name this one with --snapshot in a restore",
                  path.substr(1));
  return {};
}

}  // namespace cctl::shim
