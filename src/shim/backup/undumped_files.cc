#include "shim/backup/undumped_files.h"

#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <set>

#include "base/file.h"
#include "shim/container/layer_scan.h"
#include "shim/data/entries.h"
#include "shim/os/file_time.h"

namespace cctl::shim {
namespace {

struct KnownFiles {
  std::set<std::string> loaded{};
  std::set<std::string> databases{};  // the previous ones
  WallTime kept_before = WallTime::max();

  bool isReplaced(const std::string& path) const {
    if (!path.ends_with("-shm")) return loaded.contains(path);
    const std::string database = path.substr(0, path.rfind('-'));
    return loaded.contains(database) || databases.contains(database);
  }
};

void addWithJournals(const std::string& database, std::set<std::string>& files) {
  for (const char* suffix : kDatabaseSuffixes) files.insert(database + suffix);
}

bool takeOwnerAndMode(const Fd& file, const struct stat& info) {
  return (::geteuid() != 0 || ::fchown(file.get(), info.st_uid, info.st_gid) == 0) &&
         ::fchmod(file.get(), info.st_mode & 07777) == 0;
}

bool copyEntry(const Fd& from, const Fd& to, const char* name) {
  const Fd source(::openat(from.get(), name, kOpenEntry));
  struct stat info{};
  if (!source || ::fstat(source.get(), &info) != 0) return false;
  const Fd target(::openat(to.get(), name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  ssize_t sent = target ? 1 : -1;
  while (sent > 0) sent = ::sendfile(target.get(), source.get(), nullptr, size_t{1} << 30);
  return sent == 0 && takeOwnerAndMode(target, info);
}

// A hard link needs no room. A database is copied, so that the previous one still fits its journal.
bool keepFile(const Fd& from, const Fd& to, const std::string& name, bool is_database) {
  for (const char* suffix : kDatabaseSuffixes) ::unlinkat(to.get(), (name + suffix).c_str(), 0);
  return (!is_database && ::linkat(from.get(), name.c_str(), to.get(), name.c_str(), 0) == 0) ||
         copyEntry(from, to, name.c_str());
}

Result<void> keepEntries(const Fd& from, const Fd& to, const std::string& path,
                         const KnownFiles& known) {
  CCTL_TRY(const auto names, entriesOf(from, path));
  for (const std::string& name : names) {
    const std::string inside = fmt::format("{}/{}", path, name);
    const auto failure = [&] { return failErrno(errno, "cannot keep " + inside.substr(1)); };
    if (known.isReplaced(inside)) continue;
    struct stat info{};
    if (::fstatat(from.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) return failure();
    const bool is_database = known.databases.contains(inside);
    const bool is_kept = is_database || wallTimeOf(info.st_mtim) < known.kept_before;
    if (S_ISDIR(info.st_mode)) {
      const bool is_new = ::mkdirat(to.get(), name.c_str(), 0700) == 0;
      const Fd source(::openat(from.get(), name.c_str(), kOpenEntry | O_DIRECTORY));
      const Fd target(::openat(to.get(), name.c_str(), kOpenEntry | O_DIRECTORY));
      if (!source || !target) return failure();
      CCTL_CHECK(keepEntries(source, target, inside, known));
      if (is_new && !takeOwnerAndMode(target, info)) return failure();
      if (is_new && !is_kept) ::unlinkat(to.get(), name.c_str(), AT_REMOVEDIR);  // only if empty
    } else if (is_kept && (S_ISREG(info.st_mode) || S_ISLNK(info.st_mode))) {
      if (!keepFile(from, to, name, is_database)) return failure();
    }
  }
  return {};
}

}  // namespace

Result<void> keepUndumpedFiles(const DumpScope& scope, const std::string& previous,
                               const std::string& loaded) {
  KnownFiles known{.loaded = scope.others};
  if (findUndumpedFile(protocol::BackupSpec(), previous, scope).empty())
    known.kept_before = scope.taken;
  for (const std::string& path : scope.databases) addWithJournals(path, known.loaded);
  for (const FoundDatabase& one : findDatabases(previous))
    addWithJournals(one.path, known.databases);
  CCTL_TRY(const Fd from, openFile(previous, kOpenEntry | O_DIRECTORY));
  CCTL_TRY(const Fd to, openFile(loaded, O_RDONLY | O_DIRECTORY));
  return keepEntries(from, to, "", known);
}

}  // namespace cctl::shim
