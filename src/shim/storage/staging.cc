#include "shim/storage/staging.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "base/digest.h"
#include "base/file.h"
#include "base/temporary.h"
#include "model/core/account_paths.h"
#include "model/core/host_paths.h"
#include "shim/data/archive.h"
#include "shim/data/disk_swap.h"
#include "shim/data/entries.h"
#include "shim/data/volumes_mark.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/owners.h"

namespace cctl::shim {
namespace {

std::string stagingDir(const CopyTarget& to, const std::string& tag) {
  return to.staging_prefix + tag;
}

std::vector<std::string> stagedCopies(const CopyTarget& to) {
  const std::string parent = to.staging_prefix.substr(0, to.staging_prefix.rfind('/'));
  std::vector<std::string> copies;
  for (const std::string& name : listDir(parent).value_or(std::vector<std::string>()))
    if (std::string path = paths::join(parent, name); path.starts_with(to.staging_prefix))
      copies.push_back(std::move(path));
  return copies;
}

// Checks that a copy could replace the directory. That is done before the copy, which may take
// hours.
Result<void> checkReplaceable(const CopyTarget& to, bool imports) {
  if (const auto disks = mountsBelow(readMountTable(), withoutLinks(to.dir)); !disks.empty())
    return fail(Code::kRefused,
                "{} is a mount point, so a copy cannot replace the directory around it; unmount "
                "it{}",
                disks.front().point, imports ? ", or import each volume with --volume" : "");
  if (imports || !to.in_place) return {};
  return fail(Code::kRefused,
              "{} is a mount point or not a directory, so a copy cannot replace it; mount the "
              "volume at {} instead",
              to.dir, to.dir.substr(0, to.dir.rfind('/')));
}

std::optional<FileOwner> ownerUnlessRoot(const std::string& dir) {
  struct stat info{};
  if (::lstat(dir.c_str(), &info) != 0 || info.st_uid == 0) return std::nullopt;
  return FileOwner{info.st_uid, info.st_gid};
}

Result<protocol::DataSummary> receiveInto(const std::string& staging, int in,
                                          const HostAccounts& accounts,
                                          std::optional<FileOwner> owner) {
  const std::string tree = paths::join(staging, "data");
  CCTL_CHECK(makeDirs(staging, 0700));
  // Opened first, because syncfs(2) reports only the write errors that occur after the open.
  CCTL_TRY(const Fd dir, openFile(staging, O_RDONLY | O_DIRECTORY));
  CCTL_CHECK(unpackTree(in, tree, accounts, owner));
  if (::syncfs(dir.get()) != 0) return failErrno(errno, staging);
  return packTree(tree, -1, accounts);
}

// Replaces `dir` with `tree`. If the file system can exchange two directories, a loss of power
// leaves either the old or the new one.
Result<void> replaceDir(const std::string& tree, const std::string& dir, const std::string& aside) {
  if (::rename(tree.c_str(), dir.c_str()) == 0) return {};  // it was missing or empty
  if (::rename(tree.c_str(), aside.c_str()) != 0) return failErrno(errno, aside);
  if (::renameat2(AT_FDCWD, aside.c_str(), AT_FDCWD, dir.c_str(), RENAME_EXCHANGE) == 0) return {};
  if (::rename(aside.c_str(), tree.c_str()) != 0 || ::rename(dir.c_str(), aside.c_str()) != 0)
    return failErrno(errno, dir);
  if (::rename(tree.c_str(), dir.c_str()) == 0) return {};
  const int error = errno;
  ::rename(aside.c_str(), dir.c_str());
  return failErrno(error, dir);
}

}  // namespace

Result<CopyTarget> copyTargetOf(const std::string& root, const protocol::InstanceRef& instance,
                                const std::string& volume) {
  const auto& [service, index] = instance;
  if (volume.starts_with('.') ||
      volume.find_first_of(std::string_view("/\n\0", 3)) != std::string::npos)
    return fail(Code::kBadInput, "\"{}\" is not the name of a volume", volume);
  const std::string data = paths::dataDir(root, service, index);
  CopyTarget to{volume.empty() ? data : paths::join(data, volume)};
  const std::string mount = mountIdOf(exists(to.dir) ? to.dir : data);
  struct stat info{};
  to.in_place = (::lstat(to.dir.c_str(), &info) == 0 && !S_ISDIR(info.st_mode)) ||
                (!mount.empty() && mount != mountIdOf(paths::instanceDir(root, service, index)));
  to.staging_prefix = to.in_place ? paths::incomingDirInside(to.dir) + "-"
                                  : paths::incomingDataDir(root, service, index) + "-";
  return to;
}

Result<protocol::DataSummary> stageData(const std::string& root,
                                        const protocol::DataWriteRequest& request, int in) {
  const protocol::InstanceRef& instance = request.instance;
  CCTL_CHECK(makeDirs(paths::instanceDir(root, instance.service, instance.index)));
  CCTL_CHECK(finishSwap(root, instance));
  CCTL_TRY(const CopyTarget to, copyTargetOf(root, instance, request.volume));
  CCTL_CHECK(checkReplaceable(to, request.imports));
  if (request.has_volumes) CCTL_CHECK(markVolumes(root, instance, true));
  // Ignore errors: the writer of an abandoned copy may be removing it at the same time.
  for (const std::string& copy : stagedCopies(to)) std::ignore = removeTree(copy);
  const std::string staging = stagingDir(to, randomHex(6));
  // An import for a container keeps numeric owners. For a move, the source has already omitted
  // names that do not apply.
  const bool is_numeric = request.imports && hasVolumes(root, instance);
  const std::optional<FileOwner> owner =
      request.imports && !is_numeric ? ownerUnlessRoot(to.dir) : std::nullopt;
  auto summary =
      receiveInto(staging, in, is_numeric ? numericAccounts() : loadHostAccounts(), owner);
  if (summary && ::rename(staging.c_str(), stagingDir(to, summary->digest).c_str()) != 0)
    summary = failErrno(errno, staging);
  if (!summary) std::ignore = removeTree(staging);
  if (summary && to.in_place) CCTL_CHECK(syncDir(to.dir));
  if (summary && request.imports && !owner) CCTL_CHECK(noteImport(root, instance, to.dir));
  return summary;
}

void addRoomForCopy(const std::string& root, const protocol::InstanceRef& instance,
                    const CopyTarget& to, protocol::DataInfo& info) {
  std::string dir = paths::instanceDir(root, instance.service, instance.index);
  if (const auto replaceable = checkReplaceable(to, false); !replaceable)
    info.irreplaceable = replaceable.error().message;
  info.in_place = to.in_place;
  while (dir.size() > root.size() && !exists(dir)) dir.erase(dir.rfind('/'));
  if (struct statvfs disk{}; ::statvfs(dir.c_str(), &disk) == 0 && disk.f_blocks > 0)
    info.free = uint64_t{disk.f_bavail} * disk.f_frsize;
}

Result<protocol::DataCommitReply> commitData(const std::string& root,
                                             const protocol::DataCommitRequest& request,
                                             const CopyTarget& to, WallTime now) {
  const auto& [service, index] = request.instance;
  if (!isSha256Hex(request.digest))
    return fail(Code::kBadInput, "the digest of a copy must have 64 hex digits");
  const std::string staging = stagingDir(to, request.digest);
  const std::string tree = paths::join(staging, "data");
  if (!exists(tree)) {
    if (stagedCopies(to).empty())
      return fail(Code::kNotFound, "no copy of the data of {}/{} is staged on this host", service,
                  index);
    return fail(Code::kCorrupt, "the staged copy of the data of {}/{} differs from its source",
                service, index);
  }
  if (request.volume.empty() && hasVolumes(root, request.instance) &&
      (::chown(tree.c_str(), 0, 0) != 0 || ::chmod(tree.c_str(), 0700) != 0))
    return failErrno(errno, tree);
  ::rmdir(paths::join(to.dir, paths::kHomeName).c_str());  // an empty one is nothing to set aside
  const std::string tag = formatTime(now) + (request.volume.empty() ? "" : "-" + request.volume);
  const std::string aside = paths::setAsideDataDir(root, service, index, tag);
  if (to.in_place) {
    const std::string inside = paths::setAsideDirInside(to.dir, tag);
    std::vector<std::string> old = entriesAt(to.dir, 2);
    std::erase(old, "lost+found");
    if (!old.empty()) CCTL_CHECK(replaceLink(aside, inside));  // for `data list`
    CCTL_CHECK(beginSwap(root, request.instance, {to.dir, staging, inside}));
    return protocol::DataCommitReply{old.empty() ? "" : inside};
  }
  if (!request.volume.empty()) CCTL_CHECK(makeDirs(paths::dataDir(root, service, index), 0700));
  CCTL_CHECK(replaceDir(tree, to.dir, aside));
  ::rmdir(staging.c_str());
  return protocol::DataCommitReply{exists(aside) ? aside : ""};
}

}  // namespace cctl::shim
