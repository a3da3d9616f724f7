#include "shim/releases/private_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/releases/fingerprint.h"
#include "shim/releases/generation_files.h"

namespace cctl::shim {
namespace {

Result<void> grantFile(const ReleaseManifest& release, const protocol::ReleaseFile& file,
                       const std::string& path, gid_t group) {
  const mode_t mode = installedMode(file, /*is_private=*/true);
  struct stat before{};
  // The verification reports a file that is missing or of another kind.
  if (::lstat(path.c_str(), &before) != 0 || !S_ISREG(before.st_mode) ||
      ((before.st_mode & S_IRWXO) == 0 && before.st_gid == group))
    return {};
  // A public file may be shared with a process that has another user.
  if (release.share && (before.st_mode & S_IRWXO) != 0 && before.st_nlink > 1) {
    CCTL_TRY(const std::string content, readFile(path, file.size + 1));
    CCTL_CHECK(replaceFile(path, content, mode));
  }
  struct stat after{};
  if (::lchown(path.c_str(), static_cast<uid_t>(-1), group) != 0 ||
      ::chmod(path.c_str(), mode) != 0 || ::lstat(path.c_str(), &after) != 0)
    return failErrno(errno, path);
  if (uint64_t& fingerprint = release.copy->intact_fingerprint; fingerprint != 0)
    fingerprint += fingerprintOf(file.path, after) - fingerprintOf(file.path, before);
  return {};
}

}  // namespace

Result<void> grantPrivateFiles(const Store& store, const protocol::GenerationSpec& spec) {
  const ReleaseManifest* release = store.find(spec.service, spec.version);
  if (release == nullptr || spec.container) return {};
  std::optional<gid_t> group;
  for (const protocol::ReleaseFile& file : release->files) {
    if (!release->isPrivate(file)) continue;
    if (!group) {
      CCTL_TRY(const std::optional<User> user, userOf(spec));
      const bool is_root_shim = ::geteuid() == 0;
      // Root reads them anyway, and its program may read them as a user that only it knows.
      if (is_root_shim && (!user || user->uid == 0)) return {};
      group = is_root_shim ? user->gid : ::getegid();
    }
    CCTL_CHECK(grantFile(*release, file, paths::join(store.dirOf(*release), file.path), *group));
  }
  return {};
}

}  // namespace cctl::shim
