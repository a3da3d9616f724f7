#include "shim/os/default_user.h"

#include <sys/stat.h>

#include "model/core/route.h"

namespace cctl::shim {
namespace {

std::string& defaultUser() {
  static std::string name;
  return name;
}

}  // namespace

void setDefaultUser(std::string name) { defaultUser() = std::move(name); }

const std::string& userNameOf(const protocol::GenerationSpec& spec) {
  return spec.user.empty() && !spec.container && !isBuiltInService(spec.service) ? defaultUser()
                                                                                 : spec.user;
}

std::string findClosedDir(const std::string& root) {
  for (std::string dir = root; !dir.empty(); dir.resize(dir.rfind('/')))
    if (struct stat info{}; ::stat(dir.c_str(), &info) == 0 && (info.st_mode & S_IXOTH) == 0)
      return dir;
  return "";
}

bool isBuiltInService(const std::string& name) {
  return name == kIngressService || name == "clusterctl-master";
}

}  // namespace cctl::shim
