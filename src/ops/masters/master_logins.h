// Finds out whether the installed masters could log in again. Their sessions outlive a login that
// is removed, so nothing else shows that before a restart.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

// Lets a master on one of the reachable `hosts` log in anew. Returns what fails, for those hosts.
// It is empty if no master can be asked, as without sudo.
std::map<HostName, std::string> findFailingMasterLogins(Operation& operation,
                                                        const std::vector<HostName>& hosts);

}  // namespace cctl::ops
