#include "shim/releases/shared_images.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

std::string serviceDirOf(const std::string& release_dir) {
  return release_dir.substr(0, release_dir.rfind('/'));
}

// The link is relative, and a repair renames files from the service's directory into the image.
bool canLinkImagesFrom(const std::string& service_dir, const std::string& images) {
  struct stat own{};
  struct stat shared{};
  struct stat linked{};
  return ::stat(service_dir.c_str(), &own) == 0 && ::stat(images.c_str(), &shared) == 0 &&
         ::stat(paths::join(service_dir, paths::kSharedImagesFromService).c_str(), &linked) == 0 &&
         own.st_dev == shared.st_dev && linked.st_ino == shared.st_ino;
}

Result<void> makeImageLink(const std::string& name, const std::string& path) {
  if (::symlink((std::string(paths::kSharedImagesFromService) + name).c_str(), path.c_str()) != 0)
    return failErrno(errno, path);
  return {};
}

// The directory and its link change places in one step.
Result<std::string> moveToSharedImages(const std::string& dir, const std::string& images) {
  std::string name = randomHex(8);
  const std::string path = paths::join(images, name);
  CCTL_CHECK(makeImageLink(name, path));
  if (::renameat2(AT_FDCWD, dir.c_str(), AT_FDCWD, path.c_str(), RENAME_EXCHANGE) != 0) {
    const int error = errno;
    ::unlink(path.c_str());
    return failErrno(error, dir);
  }
  CCTL_CHECK(syncDir(images));
  return name;
}

}  // namespace

std::string sharedImageAt(const std::string& dir) {
  std::array<char, 64> buffer{};
  if (::readlink(dir.c_str(), buffer.data(), buffer.size() - 1) < 0) return "";
  const std::string target = buffer.data();
  return target.starts_with(paths::kSharedImagesFromService)
             ? target.substr(paths::kSharedImagesFromService.size())
             : "";
}

Result<void> linkSharedImage(const std::string& root, const std::string& dir,
                             const std::string& link) {
  const std::string images = paths::sharedImagesDir(root);
  CCTL_CHECK(makeDirs(images, 0700));
  CCTL_CHECK(makeDirs(serviceDirOf(link)));
  if (!canLinkImagesFrom(serviceDirOf(dir), images) ||
      !canLinkImagesFrom(serviceDirOf(link), images))
    return fail(Code::kFailed, "a service's directory is not on the file system of {}", images);
  std::string name = sharedImageAt(dir);
  if (name.empty()) {
    CCTL_TRY(name, moveToSharedImages(dir, images));
  }
  return makeImageLink(name, link);
}

// It reads the links, because a release whose record is lost may still run.
std::vector<std::string> orphanImages(const std::string& root) {
  auto orphans = listDir(paths::sharedImagesDir(root)).value_or(std::vector<std::string>());
  const auto services = listDir(paths::servicesDir(root));
  if (orphans.empty() || !services) return {};
  for (const std::string& service : *services) {
    const auto versions = listDir(paths::serviceDir(root, service));
    if (!versions && isDirectory(paths::serviceDir(root, service))) return {};
    for (const std::string& version : versions.value_or(std::vector<std::string>()))
      std::erase(orphans, sharedImageAt(paths::releaseDir(root, service, version)));
  }
  for (std::string& name : orphans) name = paths::join(paths::sharedImagesDir(root), name);
  return orphans;
}

}  // namespace cctl::shim
