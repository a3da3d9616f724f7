#include "shim/releases/private_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/private_paths.h"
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

bool othersMay(const std::string& path, mode_t right) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0 && (info.st_mode & right) != 0;
}

Result<void> setDirectoryMode(const Store& store, const ReleaseManifest& release, mode_t mode) {
  const std::string dir = store.dirOf(release);
  if (::chmod(dir.c_str(), mode) != 0 && errno != ENOENT) return failErrno(errno, dir);
  return {};
}

// Packages of others have many keys for their own tests.
bool suggestsKey(const std::string& path) {
  std::string name = path.substr(path.rfind('/') + 1);
  for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  const auto is_in = [](const std::string& text) {
    return [&text](const char* part) { return text.contains(part); };
  };
  return std::ranges::any_of(std::array{"key", ".pem", "id_", "secret", "credential", "account"},
                             is_in(name)) &&
         std::ranges::none_of(std::array{"node_modules/", "site-packages/", "vendor/"},
                              is_in(path));
}

}  // namespace

bool isOpenRelease(const Store& store, const ReleaseManifest& release) {
  return othersMay(store.dirOf(release), S_IXOTH);
}

Result<void> closeRelease(const Store& store, const ReleaseManifest& release) {
  return setDirectoryMode(store, release, 0500);
}

std::vector<std::string> findReadableKeys(const Store& store, const ReleaseManifest& release) {
  constexpr size_t kMostRead = 200;
  std::vector<std::string> keys;
  if (!release.isUnmarked() || !isOpenRelease(store, release)) return keys;
  size_t count = 0;
  for (const protocol::ReleaseFile& file : release.files) {
    if (!file.link.empty() || file.size > kLargestKeyFile || !suggestsKey(file.path)) continue;
    if (++count > kMostRead) break;
    const std::string path = paths::join(store.dirOf(release), file.path);
    if (othersMay(path, S_IROTH) && hasPrivateKey(readFile(path, kLargestKeyFile + 1).value_or("")))
      keys.push_back(file.path);
  }
  return keys;
}

Result<void> grantPrivateFiles(const Store& store, const protocol::GenerationSpec& spec) {
  const ReleaseManifest* release = store.find(spec.service, spec.version);
  if (release == nullptr) return {};
  release->copy->is_newly_used = true;
  if (!release->isImage() && !isOpenRelease(store, *release))
    CCTL_CHECK(setDirectoryMode(store, *release, 0555));
  if (spec.container) return {};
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
