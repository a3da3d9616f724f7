#include "ops/commands/rollback_privilege.h"

#include "model/place/placement.h"
#include "ops/artifacts/privilege.h"

namespace cctl::ops {

Result<void> refuseGainedPrivilege(Operation& operation, const Desired& desired,
                                   const std::optional<Spec>& deployed, WantedService& wanted) {
  const Manifest& manifest = wanted.manifest();
  const std::vector<HostName> names = eligibleHosts(*wanted.inventory, manifest);
  operation.fleet.begin(names, Need::kShim);
  const std::vector<HostConnection*> hosts = connectedOf(operation.fleet, names);
  const std::set<std::string> users = shimUsersOf({hosts.begin(), hosts.end()});
  const std::string privilege = privilegeOf(manifest, users);
  if (privilege.empty()) return {};
  if (const std::string gained =
          deployed ? privilegeGained(deployed->manifest, manifest, users) : privilege;
      !gained.empty())
    return fail(Code::kRefused,
                "nothing was changed: with its earlier settings, {} {}, which this token may not "
                "bring back; an operator can roll back over SSH, or with an `operate` token for "
                "all services",
                wanted.service, gained);
  wanted.approve = [others = std::move(wanted.approve), service = wanted.service,
                    compared = desired.spec_digest](const Planned& planned) -> Result<void> {
    if (planned.snapshot.desired.spec_digest != compared)
      return fail(Code::kStalePlan,
                  "{}: nothing was changed: it was deployed meanwhile; run the same command again",
                  service);
    return others ? others(planned) : Result<void>();
  };
  return {};
}

}  // namespace cctl::ops
