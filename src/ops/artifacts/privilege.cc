#include "ops/artifacts/privilege.h"

#include <algorithm>

#include "ops/artifacts/image_checks.h"

namespace cctl::ops {
namespace {

template <typename List>
bool hasAllOf(const List& list, const List& others) {
  return std::ranges::all_of(others,
                             [&](const auto& one) { return std::ranges::contains(list, one); });
}

// As root or as the shim's user, and outside a container, it has every privilege.
bool controlsHost(Manifest manifest, const std::set<std::string>& shim_users) {
  manifest.capabilities.clear();
  return !manifest.container && !privilegeOf(manifest, shim_users).empty();
}

}  // namespace

std::string privilegeOf(const Manifest& manifest, const std::set<std::string>& shim_users) {
  if (manifest.container)
    if (std::string why = containerPrivilege(manifest, shim_users); !why.empty()) return why;
  const std::string& user = manifest.user;
  if (user.empty() || (manifest.has_default_user && shim_users.contains("")))
    return "runs as the shim's user";
  const size_t zeros = user.find_first_not_of('0');  // before an id
  if (user == "root" || zeros == std::string::npos) return "runs as root";
  if (shim_users.contains(user) || shim_users.contains(user.substr(zeros)))
    return fmt::format("runs as {}, who controls the shim", user);
  for (const std::string& capability : manifest.capabilities)
    if (capability != "net_bind_service") return "has the capability " + capability;
  return "";
}

std::string privilegeGained(const Manifest& deployed, const Manifest& wanted,
                            const std::set<std::string>& shim_users) {
  if (controlsHost(deployed, shim_users)) return "";
  // Leaves only what is new.
  Manifest added = wanted;
  if (hasAllOf(deployed.capabilities, wanted.capabilities)) added.capabilities.clear();
  if (!wanted.container || !deployed.container) return privilegeOf(added, shim_users);
  if (wanted.user == deployed.user) added.user = kAutoUser;
  if (deployed.container->host_network) added.container->host_network = false;
  if (deployed.container->setuid) added.container->setuid = false;
  if (hasAllOf(deployed.container->mounts, wanted.container->mounts))
    added.container->mounts.clear();
  return privilegeOf(added, shim_users);
}

std::set<std::string> shimUsersOf(const std::vector<const HostConnection*>& hosts) {
  std::set<std::string> users;
  for (const HostConnection* host : hosts) {
    users.insert({host->hello.user, std::to_string(host->hello.uid)});
    if (host->hello.uid != 0) users.insert("");
    users.insert(host->hello.root_aliases.begin(), host->hello.root_aliases.end());
    for (const unsigned uid : host->hello.operators) users.insert(std::to_string(uid));
    if (host->link) users.insert(host->linkInfo().user);
  }
  return users;
}

}  // namespace cctl::ops
