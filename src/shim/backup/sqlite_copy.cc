#include "shim/backup/sqlite_copy.h"

#include <sys/mount.h>
#include <unistd.h>

#include <array>

#include "base/digest.h"
#include "base/file.h"
#include "shim/backup/sqlite_idle_copy.h"
#include "shim/backup/sqlite_jail.h"
#include "shim/data/entries.h"
#include "shim/storage/disk_room.h"

namespace cctl::shim {
namespace {

// Rails, Django and Python give up on a locked database after five seconds.
constexpr Millis kLongestWriterBlock{4'000};

bool isInWalMode(const OpenDatabase& database) {
  constexpr off_t kWriteVersionAt = 18;
  char version = 0;
  return ::pread(database.file.get(), &version, 1, kWriteVersionAt) == 1 && version == 2;
}

// Without the read transaction, each write of the service would make `.backup` start over. Outside
// WAL mode it blocks the writers, from about the moment that the copy's file appears.
Result<void> copyInTransaction(const OpenDatabase& database, const Fd& out, bool blocks_writers,
                               Deadline deadline) {
  std::optional<Deadline> release;
  const auto guard = [&]() -> Result<void> {
    if (blocks_writers && !release && exists(pathBelow(out, "copy")))
      release = Deadline::in(kLongestWriterBlock);
    if (release && release->passed())
      return fail(Code::kFailed, "that would block its writers for too long; put it into WAL mode");
    return checkNotFull(pathBelow(out, "."));
  };
  CCTL_CHECK(runSqlite(database, {.commands = {".timeout 10000", "begin", "pragma schema_version",
                                               ".backup /out/copy"},
                                  .deadline = deadline,
                                  .out_dir = &out,
                                  .guard = guard}));
  return {};
}

// Leaves no file unless it returns true.
Result<bool> copyWithoutLock(const OpenDatabase& database, const Fd& out, Deadline deadline) {
  const Fd copy(::openat(out.get(), "copy", O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!copy || ::fchown(copy.get(), database.info.st_uid, database.info.st_gid) != 0)
    return failErrno(errno, "cannot create its copy");
  Result<bool> is_copied = copyWhileIdle(database, copy, deadline);
  if (!is_copied.value_or(false)) ::unlinkat(out.get(), "copy", 0);
  return is_copied;
}

Result<void> writeDatabaseCopy(const OpenDatabase& database, const Fd& out, Deadline deadline,
                               bool& has_blocked) {
  if (!isInWalMode(database)) {
    CCTL_TRY(const bool is_copied, copyWithoutLock(database, out, deadline));
    if (is_copied) return {};
  }
  has_blocked = !isInWalMode(database);  // it may have changed its mode meanwhile
  return copyInTransaction(database, out, has_blocked, deadline);
}

Result<void> mountDatabaseCopy(const OpenDatabase& original, const Fd& out) {
  CCTL_TRY(const OpenDatabase copy, openDatabase(out, "/copy"));
  const std::array times{original.info.st_atim, original.info.st_mtim};
  const auto path = [](const Fd& file) { return fmt::format("/proc/self/fd/{}", file.get()); };
  if (::fchmod(copy.file.get(), original.info.st_mode & 0777) != 0 ||
      ::futimens(copy.file.get(), times.data()) != 0 ||
      ::mount(path(copy.file).c_str(), path(original.file).c_str(), nullptr, MS_BIND, nullptr) != 0)
    return failErrno(errno, "cannot mount its copy");
  return {};
}

Result<void> copyAndMount(const std::string& data, const std::string& path,
                          const ScratchDir& scratch, Deadline deadline, bool& has_blocked) {
  CCTL_TRY(const Fd top, openFile(data, O_RDONLY | O_DIRECTORY));
  CCTL_TRY(const OpenDatabase database, openDatabase(top, path));
  CCTL_CHECK(checkRoomFor(static_cast<uint64_t>(database.info.st_size), {data}, "the copy"));
  CCTL_TRY(const Fd copies, scratch.open());
  const std::string name = sha256Hex(path);
  if (::mkdirat(copies.get(), name.c_str(), 0700) != 0 ||
      ::fchownat(copies.get(), name.c_str(), database.info.st_uid, database.info.st_gid, 0) != 0)
    return failErrno(errno, "cannot create a directory for its copy");
  CCTL_TRY(const Fd out, openDirBelow(copies, name));
  Result<void> covered = writeDatabaseCopy(database, out, deadline, has_blocked).and_then([&] {
    return mountDatabaseCopy(database, out);
  });
  if (!covered) ::unlinkat(out.get(), "copy", 0);
  return covered;
}

}  // namespace

DatabaseCopy coverWithCopy(const std::string& data, const std::string& path,
                           const ScratchDir& scratch, Deadline deadline) {
  DatabaseCopy copy;
  copy.covered = copyAndMount(data, path, scratch, deadline, copy.has_blocked_writers);
  return copy;
}

}  // namespace cctl::shim
