// Keeps installed masters supplied with the operator's inventory and with access to all hosts.
#pragma once

#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "ops/masters/bundle.h"
#include "ops/state/master_record.h"

namespace cctl::ops {

// From the first host of a master that has it.
[[nodiscard]] Result<Bundle> fetchBundle(HostPool& hosts, const MasterRecord& record);
// The routes of the current bundle, or none before the first install. Those of removed hosts stay
// until `serve --install`, because an outdated checkout may have removed them.
[[nodiscard]] Result<MasterRoutes> knownRoutes(Operation& operation, const MasterRecord& record);
// The shim keeps it among its stored secrets, with mode 0600.
[[nodiscard]] Result<void> storeBundle(HostConnection& host, const Bundle& bundle,
                                       const protocol::Caller& caller);

// The connected ones among the hosts of these masters; the others go to `errors`.
std::vector<HostConnection*> connectedMasters(HostPool& hosts, const MasterKeys& keys,
                                              HostErrors& errors);

// Authorizes the keys on these hosts and sets their routes. Where authorized_keys cannot be
// changed, it prints the lines in a warning. Returns the hosts that failed in another way.
HostErrors authorizeOn(Operation& operation, const std::vector<HostConnection*>& hosts,
                       const MasterRecord& masters, MasterRoutes& routes);

// Removes from these hosts the bundles, binaries and specs that the masters no longer use.
void pruneMasterFiles(Operation& operation, const std::vector<HostConnection*>& hosts,
                      const std::string& bundle_digest);

}  // namespace cctl::ops
