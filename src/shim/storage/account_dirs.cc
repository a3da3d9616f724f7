#include "shim/storage/account_dirs.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <tuple>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/account_paths.h"
#include "model/core/auto_account.h"
#include "model/core/container.h"
#include "shim/data/entries.h"
#include "shim/os/discarded.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

// Followed by the ID of the boot that has emptied the directories. Renaming it needs no space.
constexpr char kBootMark[] = ".boot-";

// It also completes what a killed shim has begun.
Result<void> makeRootsDir(const std::string& path, mode_t mode, gid_t group = 0) {
  struct stat info{};
  const bool is_there = ::lstat(path.c_str(), &info) == 0;
  if (is_there && info.st_mode == (S_IFDIR | mode) && info.st_gid == group) return {};
  if ((!is_there && ::mkdir(path.c_str(), 0700) != 0) || ::chown(path.c_str(), 0, group) != 0 ||
      ::chmod(path.c_str(), mode) != 0)
    return failErrno(errno, path);
  return {};
}

// Any user may have taken the name in /dev/shm. Once it is root's, the sticky bit protects it.
Result<void> claimSharedMemoryDir(const std::string& path) {
  constexpr int kAttempts = 3;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    struct stat info{};
    if (::lstat(path.c_str(), &info) != 0) {
      if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return failErrno(errno, path);
    } else if (S_ISDIR(info.st_mode) && info.st_uid == 0) {
      return {};
    } else {
      std::ignore = ::rename(path.c_str(), (path + ".foreign-" + randomHex(6)).c_str());
    }
  }
  return fail(Code::kFailed, "another user keeps creating {}", path);
}

Result<void> markThisBoot(const std::string& dir) {
  CCTL_CHECK(openFile(paths::join(dir, kBootMark + bootId()), O_WRONLY | O_CREAT, 0600));
  return {};
}

}  // namespace

std::string sharedMemoryDirOf(const std::string& root) {
  return fmt::format("/dev/shm/clusterctl-{:08x}", crc32c(root));
}

std::map<std::string, std::string> privateDirsOf(const std::string& root, uid_t uid) {
  return {{"/tmp", paths::accountTmpDir(root, uid)},
          {"/var/tmp", paths::accountVarTmpDir(root, uid)},
          {"/dev/shm", paths::join(sharedMemoryDirOf(root), std::to_string(uid))}};
}

Result<void> makePrivateDirs(const std::string& root, const User& user) {
  const std::string all = paths::accountsDir(root);
  const bool is_first = !exists(all);
  CCTL_CHECK(makeRootsDir(all, 0711));
  if (is_first) CCTL_CHECK(markThisBoot(all));
  // Other users may share the group of any other account.
  const bool has_own_group = isAutoAccount(user.name);
  CCTL_CHECK(makeRootsDir(paths::accountDir(root, user.uid), has_own_group ? 0710 : 0700,
                          has_own_group ? user.gid : 0));
  const bool has_shm = isDirectory("/dev/shm");
  if (has_shm) CCTL_CHECK(claimSharedMemoryDir(sharedMemoryDirOf(root)));
  for (const auto& [inside, own] : privateDirsOf(root, user.uid))
    if (has_shm || inside != "/dev/shm") CCTL_CHECK(makeRootsDir(own, 01777));
  return {};
}

void emptyPrivateDirsAfterBoot(const std::string& root, const std::set<uid_t>& in_use,
                               Background& remover) {
  const std::string all = paths::accountsDir(root);
  const std::vector<std::string> names = entriesAt(all);
  const auto mark = std::ranges::find_if(
      names, [](const std::string& one) { return one.starts_with(kBootMark); });
  const std::string this_boot = kBootMark + bootId();
  if (mark == names.end()) {
    std::ignore = markThisBoot(all);  // unless no account has a directory yet
  } else if (*mark != this_boot) {
    for (const std::string& name : names)
      if (const auto uid = parseAccountId(name))
        std::ignore = discardDir(in_use.contains(*uid) ? paths::accountTmpDir(root, *uid)
                                                       : paths::accountDir(root, *uid),
                                 all);
    std::ignore = ::rename(paths::join(all, *mark).c_str(), paths::join(all, this_boot).c_str());
  }
  removeDiscarded(remover, all);
}

void removePrivateDirs(const std::string& root, uid_t uid, Background& remover) {
  if (!exists(paths::accountDir(root, uid))) return;
  std::vector<std::string> parents{paths::accountsDir(root)};
  if (isDirectory(sharedMemoryDirOf(root)) && claimSharedMemoryDir(sharedMemoryDirOf(root)))
    parents.push_back(sharedMemoryDirOf(root));
  for (const std::string& parent : parents)
    if (discardDir(paths::join(parent, std::to_string(uid)), parent))
      removeDiscarded(remover, parent);
}

}  // namespace cctl::shim
