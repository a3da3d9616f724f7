#include "shim/backup/sqlite_idle_copy.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <vector>

#include "shim/data/entries.h"

namespace cctl::shim {
namespace {

constexpr Millis kSearchForIdleGap{2'000};
constexpr int kLeastIdleAttempts = 3;  // for a large database, whose first pass takes longer
constexpr size_t kComparedBlockBytes = 128 << 10;

// Differs after each commit. The time also shows a transaction that wrote pages and was rolled
// back, which leaves the header as it was.
struct DatabaseRevision {
  std::array<char, 100> header{};  // with the change counter and the journal mode
  off_t size = 0;
  time_t changed_seconds = 0;
  long changed_nanoseconds = 0;
  bool operator==(const DatabaseRevision&) const = default;
};

Result<DatabaseRevision> revisionOfDatabase(const Fd& file) {
  DatabaseRevision revision;
  struct stat info{};
  if (::pread(file.get(), revision.header.data(), revision.header.size(), 0) < 0 ||
      ::fstat(file.get(), &info) != 0)
    return failErrno(errno, "cannot read it");
  revision.size = info.st_size;
  revision.changed_seconds = info.st_ctim.tv_sec;
  revision.changed_nanoseconds = info.st_ctim.tv_nsec;
  return revision;
}

// SQLite's PENDING, RESERVED and SHARED locks are the 512 bytes at 1 GiB.
bool hasWritersLock(const Fd& file) {
  struct flock lock{};
  lock.l_type = F_RDLCK;
  lock.l_whence = SEEK_SET;
  lock.l_start = off_t{1} << 30;
  lock.l_len = 512;
  return ::fcntl(file.get(), F_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

// The modes TRUNCATE and PERSIST keep their journal after a commit: empty, or with a zeroed header.
// A database in WAL mode has a file with the other suffix.
bool hasHotJournal(const OpenDatabase& database, const char* suffix) {
  const Fd journal(
      ::openat(database.dir.get(), (database.name + suffix).c_str(), kOpenEntry | O_NOCTTY));
  if (!journal) return errno != ENOENT;
  char first = 0;
  return ::pread(journal.get(), &first, 1, 0) < 0 || first != 0;
}

bool isDatabaseIdle(const OpenDatabase& database) {
  return !hasWritersLock(database.file) && !hasHotJournal(database, "-journal") &&
         !hasHotJournal(database, "-wal");
}

// It writes only the blocks that differ, so a later attempt fits into a shorter gap than the first.
Result<void> updateCopiedBlocks(const Fd& source, const Fd& copy, off_t size, Deadline deadline) {
  std::vector<char> wanted(kComparedBlockBytes), present(kComparedBlockBytes);
  for (off_t at = 0; at < size;) {
    if (deadline.passed()) return fail(Code::kTimeout, "the copy timed out");
    const ssize_t got = ::pread(source.get(), wanted.data(), wanted.size(), at);
    if (got < 0) return failErrno(errno, "cannot read it");
    if (got == 0) break;  // it has shrunk, which its revision shows
    const auto bytes = static_cast<size_t>(got);
    const bool is_same = ::pread(copy.get(), present.data(), bytes, at) == got &&
                         std::memcmp(wanted.data(), present.data(), bytes) == 0;
    const ssize_t done = is_same ? got : ::pwrite(copy.get(), wanted.data(), bytes, at);
    if (done <= 0) return failErrno(errno, "cannot write its copy");
    at += done;
  }
  if (::ftruncate(copy.get(), size) != 0) return failErrno(errno, "cannot write its copy");
  return {};
}

// The revision is read outside the two looks for writers. Otherwise a commit that has written the
// header, but not yet its other pages, could pass unnoticed.
Result<bool> tryIdleCopy(const OpenDatabase& database, const Fd& copy, Deadline deadline) {
  CCTL_TRY(const DatabaseRevision before, revisionOfDatabase(database.file));
  if (!isDatabaseIdle(database)) return false;
  CCTL_CHECK(updateCopiedBlocks(database.file, copy, before.size, deadline));
  if (!isDatabaseIdle(database)) return false;
  CCTL_TRY(const DatabaseRevision after, revisionOfDatabase(database.file));
  return after == before;
}

}  // namespace

Result<bool> copyWhileIdle(const OpenDatabase& database, const Fd& copy, Deadline deadline) {
  const Deadline end = Deadline::in(kSearchForIdleGap);
  for (int attempt = 0; attempt < kLeastIdleAttempts || !end.passed(); ++attempt) {
    CCTL_TRY(const bool is_sound, tryIdleCopy(database, copy, deadline));
    if (is_sound) return true;
    ::poll(nullptr, 0, 1);
  }
  return false;
}

}  // namespace cctl::shim
