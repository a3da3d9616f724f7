#include "shim/os/default_user.h"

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

bool isBuiltInService(const std::string& name) {
  return name == kIngressService || name == "clusterctl-master";
}

}  // namespace cctl::shim
