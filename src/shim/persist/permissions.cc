#include "shim/persist/permissions.h"

#include <sys/stat.h>

#include <cerrno>
#include <cstring>

#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

bool isOpenToOthers(const std::string& path) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0 && (info.st_mode & 077) != 0;
}

void makePrivate(const std::string& path, mode_t mode, std::vector<std::string>& problems) {
  if (isOpenToOthers(path) && ::chmod(path.c_str(), mode) != 0)
    problems.push_back(fmt::format("other users can read {0}: {1}; run 'chmod {2:o} {0}'", path,
                                   std::strerror(errno), mode));
}

// The top directory comes last, so that an interrupted pass is repeated.
void makeSpecsPrivate(const std::string& root, const std::string& service,
                      std::vector<std::string>& problems) {
  const std::string dir = paths::specsDir(root, service);
  if (!isOpenToOthers(dir)) return;
  for (const std::string& digest : listDir(dir).value_or(std::vector<std::string>())) {
    makePrivate(paths::specText(root, service, digest), 0400, problems);
    makePrivate(paths::specDir(root, service, digest), 0700, problems);
  }
  makePrivate(dir, 0700, problems);
}

}  // namespace

std::vector<std::string> tightenPermissions(const std::string& root) {
  std::vector<std::string> problems;
  makePrivate(paths::shimLock(root), 0600, problems);
  makePrivate(paths::bootstrapLock(root), 0600, problems);
  for (const std::string& service :
       listDir(paths::servicesDir(root)).value_or(std::vector<std::string>()))
    makeSpecsPrivate(root, service, problems);
  return problems;
}

}  // namespace cctl::shim
