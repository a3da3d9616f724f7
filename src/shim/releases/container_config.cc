#include "shim/releases/container_config.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

Result<void> overwriteInPlace(const std::string& path, const std::string& content, mode_t mode) {
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY | O_CREAT | O_NOFOLLOW, mode));
  CCTL_CHECK(writeAll(file.get(), content));
  if (::ftruncate(file.get(), static_cast<off_t>(content.size())) != 0 ||
      ::fchmod(file.get(), mode) != 0)
    return failErrno(errno, path);
  return {};
}

}  // namespace

Result<void> writeContainerConfig(const ContainerSettings& settings, const std::string& conf_dir,
                                  const protocol::ConfigFile& file, mode_t mode) {
  const std::string path = paths::join(conf_dir, file.path);
  CCTL_CHECK(makeDirs(path.substr(0, path.rfind('/'))));
  // Overwrite a mounted file in place. After a rename, the container would still see the old one.
  CCTL_CHECK(settings.config_mounts.contains(file.path) ? overwriteInPlace(path, file.content, mode)
                                                        : replaceFile(path, file.content, mode));
  struct stat dir{};
  if (::stat(conf_dir.c_str(), &dir) != 0 || ::lchown(path.c_str(), dir.st_uid, dir.st_gid) != 0)
    return failErrno(errno, path);
  return {};
}

Result<void> giveConfigTo(const User& user, const std::string& path) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0 || ::lchown(path.c_str(), user.uid, user.gid) != 0)
    return errno == ENOENT ? Result<void>() : failErrno(errno, path);
  if (!S_ISDIR(info.st_mode)) return {};
  CCTL_TRY(const std::vector<std::string> names, listDir(path));
  for (const std::string& name : names) CCTL_CHECK(giveConfigTo(user, paths::join(path, name)));
  return {};
}

}  // namespace cctl::shim
