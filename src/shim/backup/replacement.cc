#include "shim/backup/replacement.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/digest.h"
#include "base/file.h"
#include "base/temporary.h"
#include "model/core/host_paths.h"
#include "protocol/define.h"
#include "shim/backup/undumped_files.h"
#include "shim/data/disk_swap.h"
#include "shim/data/entries.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/presence.h"
#include "shim/storage/staging.h"
#include "shim/storage/survey.h"

namespace cctl::shim {
namespace {

using protocol::InstanceRef;

struct ReplacedDir {
  std::string volume, dir;
  std::string staging, aside;  // on the file system of `dir`
  std::string listed_as;       // `aside`, or a link to it that `data list` finds
};
CCTL_DESCRIBE(ReplacedDir) {
  v("volume", m.volume), v("dir", m.dir), v("staging", m.staging), v("aside", m.aside),
      v("listed_as", m.listed_as);
}

struct RestoreMark {
  int format = 1;
  uint64_t token = 0;
  std::vector<ReplacedDir> dirs{};
  std::string record{};        // the storage record before; empty: there was none
  bool old_is_moving = false;  // previous entries may be in `aside`
  bool old_has_left = false;   // all entries of `dir` are new
};
CCTL_DESCRIBE(RestoreMark) {
  v("format", m.format), v("token", m.token), v("dirs", m.dirs), v("record", m.record);
  v("old_is_moving", m.old_is_moving), v("old_has_left", m.old_has_left);
}

Result<RestoreMark> readRestoreMark(const std::string& path) {
  CCTL_TRY(const std::string text, readFile(path));
  auto mark = parseJson(text).and_then(protocol::decodeFields<RestoreMark>);
  if (mark && mark->format == 1) return mark;
  return fail(Code::kCorrupt, "{} is damaged, or of a newer version", path);
}

// A worker that was killed may not have ended yet, hence the lock.
struct OpenMark {
  std::string path;
  RestoreMark mark;
  Fd lock{};

  Result<void> write() const { return replaceFile(path, protocol::encodeFields(mark), 0600); }
};

Result<OpenMark> openRestoreMark(const std::string& root, const InstanceRef& ref) {
  const std::string path = paths::restoringMark(root, ref.service, ref.index);
  CCTL_TRY(Fd lock,
           openFile(paths::instanceDir(root, ref.service, ref.index), O_RDONLY | O_DIRECTORY));
  if (::flock(lock.get(), LOCK_EX) != 0) return failErrno(errno, path);
  CCTL_TRY(RestoreMark mark, readRestoreMark(path));
  return OpenMark{path, std::move(mark), std::move(lock)};
}

// The service could have put a link in its place.
Result<void> checkIsDirectory(const std::string& path) {
  CCTL_CHECK(openFile(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  return {};
}

// It has the directory's owner and mode from the start, because an undo takes them from it.
Result<void> makeAsideDir(const ReplacedDir& one) {
  struct stat info{};
  if (::stat(one.dir.c_str(), &info) != 0 || ::mkdir(one.aside.c_str(), 0700) != 0 ||
      (::geteuid() == 0 && ::chown(one.aside.c_str(), info.st_uid, info.st_gid) != 0) ||
      ::chmod(one.aside.c_str(), info.st_mode & 07777) != 0)
    return failErrno(errno, one.aside);
  if (one.listed_as != one.aside) CCTL_CHECK(replaceLink(one.listed_as, one.aside));
  return syncDir(one.aside + "/..");
}

std::string fetchedTree(const ReplacedDir& one) {
  return one.staging + (one.volume.empty() ? "/data" : "/data/" + one.volume);
}

// A rename fails if another disk has been mounted there since, whose files are not ours to delete.
Result<void> discardNewContents(const ReplacedDir& one) {
  CCTL_CHECK(checkIsDirectory(one.aside));
  CCTL_CHECK(checkIsDirectory(one.staging));
  const std::string bin = paths::join(one.staging, "discarded");
  CCTL_CHECK(checkIsDirectory(bin));
  CCTL_CHECK(moveContents(one.dir, bin));
  for (const std::string& name : entriesAt(bin)) CCTL_CHECK(removeTree(paths::join(bin, name)));
  return {};
}

void removeIfUnused(const ReplacedDir& one) {
  std::ignore = removeTree(one.staging);
  if (::rmdir(one.aside.c_str()) == 0 && one.listed_as != one.aside)
    ::unlink(one.listed_as.c_str());
}

// Made early, because a restore may fill the disk before it has to be undone.
Result<void> makeWorkDirs(const ReplacedDir& one) {
  CCTL_CHECK(makeDirs(one.staging, 0700));
  CCTL_CHECK(makeDirs(paths::join(one.staging, "discarded"), 0700));
  return exists(one.aside) ? Result<void>() : makeAsideDir(one);
}

}  // namespace

bool isRestoreIncomplete(const std::string& root, const InstanceRef& ref) {
  return exists(paths::restoringMark(root, ref.service, ref.index));
}

Result<void> beginReplacement(const std::string& root, const protocol::RestoreRequest& request,
                              const std::vector<std::string>& volumes, WallTime now) {
  const auto& [service, index] = request.instance;
  RestoreMark mark{.token = request.caller.token,
                   .record = readFile(paths::dataNoteFile(root, service, index)).value_or("")};
  for (const std::string& volume : volumes) {
    CCTL_TRY(const CopyTarget to, copyTargetOf(root, request.instance, volume));
    if (const auto disks = mountsBelow(readMountTable(), withoutLinks(to.dir)); !disks.empty())
      return fail(Code::kRefused,
                  "{} is a mount point, so the directory around it cannot be set aside; unmount it",
                  disks.front().point);
    const std::string tag = formatTime(now) + (volume.empty() ? "" : "-" + volume);
    const std::string beside = paths::setAsideDataDir(root, service, index, tag);
    if (exists(beside)) return fail(Code::kRefused, "{} exists; try again", beside);
    mark.dirs.push_back({volume, to.dir, to.staging_prefix + randomHex(6),
                         to.in_place ? paths::setAsideDirInside(to.dir, tag) : beside, beside});
  }
  return OpenMark{paths::restoringMark(root, service, index), std::move(mark)}.write();
}

Result<void> reopenReplacement(const std::string& root, const InstanceRef& ref, uint64_t token) {
  const std::string path = paths::restoredMark(root, ref.service, ref.index);
  if (!exists(path) || isRestoreIncomplete(root, ref)) return {};
  CCTL_TRY(const RestoreMark mark, readRestoreMark(path));
  if (mark.token != token) return {};
  for (const ReplacedDir& one : mark.dirs) CCTL_CHECK(makeWorkDirs(one));
  if (::rename(path.c_str(), paths::restoringMark(root, ref.service, ref.index).c_str()) != 0)
    return failErrno(errno, path);
  return syncDir(paths::instanceDir(root, ref.service, ref.index));
}

Result<void> replaceContents(const std::string& root, const InstanceRef& ref,
                             const FetchVolume& fetch) {
  CCTL_CHECK(finishSwap(root, ref));
  CCTL_TRY(OpenMark open, openRestoreMark(root, ref));
  const std::string data = paths::dataDir(root, ref.service, ref.index);
  const bool has_lost_all = !hasAnyFile(data);
  for (const ReplacedDir& one : open.mark.dirs) {
    CCTL_CHECK(makeDirs(one.dir));
    CCTL_CHECK(makeWorkDirs(one));
    if (!fetch) continue;
    CCTL_CHECK(fetch(one.volume, one.staging));
    if (!checkIsDirectory(fetchedTree(one)))
      return fail(Code::kFailed, "the snapshot has no directory /data/{}", one.volume);
  }
  open.mark.old_is_moving = true;
  CCTL_CHECK(open.write());
  for (const ReplacedDir& one : open.mark.dirs) CCTL_CHECK(moveContents(one.dir, one.aside));
  open.mark.old_has_left = true;
  CCTL_CHECK(open.write());
  for (const ReplacedDir& one : open.mark.dirs) {
    if (fetch) CCTL_CHECK(moveContents(fetchedTree(one), one.dir));
    CCTL_CHECK(acceptStorage(root, ref, has_lost_all ? data : one.dir));
  }
  return {};
}

Result<void> supplementDump(const std::string& root, const InstanceRef& ref,
                            const DumpScope& scope) {
  CCTL_TRY(const OpenMark open, openRestoreMark(root, ref));
  for (const ReplacedDir& one : open.mark.dirs)
    CCTL_CHECK(keepUndumpedFiles(scope, one.aside, one.dir));
  return {};
}

Result<protocol::RestoreReply> completeReplacement(const std::string& root, const InstanceRef& ref,
                                                   protocol::BackupRecord backup) {
  CCTL_TRY(const OpenMark open, openRestoreMark(root, ref));
  for (const ReplacedDir& one : open.mark.dirs) {
    CCTL_TRY(const Fd dir, openFile(one.dir + "/.", O_RDONLY | O_DIRECTORY));
    if (::syncfs(dir.get()) != 0) return failErrno(errno, one.dir);
  }
  CCTL_CHECK(editStorageRecord(root, ref,
                               [&](StorageRecord& record) { record.backup = std::move(backup); }));
  if (::rename(open.path.c_str(), paths::restoredMark(root, ref.service, ref.index).c_str()) != 0 ||
      ::fsync(open.lock.get()) != 0)
    return failErrno(errno, open.path);
  protocol::RestoreReply reply;
  for (const ReplacedDir& one : open.mark.dirs) {
    removeIfUnused(one);
    if (exists(one.aside)) reply.set_aside.push_back(one.aside);
  }
  return reply;
}

Result<void> undoReplacement(const std::string& root, const InstanceRef& ref) {
  Result<OpenMark> open = openRestoreMark(root, ref);
  if (!open) return open.error().code == Code::kNotFound ? Result<void>() : fail(open.error());
  RestoreMark& mark = open->mark;
  if (std::exchange(mark.old_has_left, false)) {
    for (const ReplacedDir& one : mark.dirs) CCTL_CHECK(discardNewContents(one));
    CCTL_CHECK(open->write());
  }
  for (const ReplacedDir& one : mark.dirs) std::ignore = removeTree(one.staging);
  if (mark.old_is_moving) {
    for (const ReplacedDir& one : mark.dirs) {
      CCTL_CHECK(checkIsDirectory(one.aside));
      CCTL_CHECK(moveContents(one.aside, one.dir));
    }
    const std::string record = paths::dataNoteFile(root, ref.service, ref.index);
    CCTL_CHECK(mark.record.empty() ? removeTree(record) : replaceFile(record, mark.record, 0600));
    CCTL_CHECK(syncDir(paths::shimStateDir(root)));
  }
  if (::unlink(open->path.c_str()) != 0 || ::fsync(open->lock.get()) != 0)
    return failErrno(errno, open->path);
  for (const ReplacedDir& one : mark.dirs) removeIfUnused(one);
  return {};
}

}  // namespace cctl::shim
