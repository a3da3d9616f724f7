#include "ops/change/default_user.h"

#include <algorithm>

#include "ops/core/observe.h"
#include "ops/core/probe.h"

namespace cctl::ops {
namespace {

// Empty if its instances have an account of their own, or a rootless shim, or none answers.
std::string findInheritedUser(Operation& operation, const ServiceName& service) {
  const Desired desired = readDesired(operation.registers, service).value_or(Desired());
  for (const Placed& one : placementOf(service, desired)) {
    if (!operation.inventory().hosts.contains(one.host)) continue;
    operation.fleet.begin({one.host}, Need::kShim);
    const Result<HostConnection*> host = operation.fleet.await(one.host);
    if (!host || (*host)->hello.uid != 0) continue;
    const auto running = generationOn(operation, one, 0);
    if (!running) continue;
    if (running->container || !running->user.empty()) return "";
    return (*host)->hello.default_user.empty() ? "root" : (*host)->hello.default_user;
  }
  return "";
}

Error listUnchosenUsers(Operation& operation, const Inventory& inventory) {
  std::string lines;
  for (const auto& [name, manifest] : inventory.services)
    if (manifest.has_default_user)
      if (const std::string user = findInheritedUser(operation, name); !user.empty())
        lines += fmt::format("\n  {} runs as {}: add `user: {}` to {}", name, user, user,
                             manifest.where.file);
  return {
      Code::kRefused,
      fmt::format("nothing was changed: these services were deployed without `user`, whose "
                  "default is now `auto`:{}\nThat line restarts nothing. `user: auto` is safer: "
                  "it restarts the service with an account of its own",
                  lines)};
}

}  // namespace

Result<void> checkUserIsChosen(Operation& operation, const WantedService& wanted,
                               const Planned& planned) {
  const Manifest& manifest = wanted.manifest();
  if (!manifest.has_default_user || !wanted.from_checkout || wanted.isMove()) return {};
  const bool may_change = std::ranges::any_of(planned.snapshot.compared, [](const auto& one) {
    return one.current && one.user.empty() && one.difference.changes_user;
  });
  // A guest shares the account of its owner.
  const Manifest* owner = wanted.inventory->findService(manifest.data_of);
  if ((may_change && !findInheritedUser(operation, wanted.service).empty()) ||
      (owner != nullptr && owner->has_default_user &&
       !findInheritedUser(operation, owner->service).empty()))
    return fail(listUnchosenUsers(operation, *wanted.inventory));
  return {};
}

}  // namespace cctl::ops
