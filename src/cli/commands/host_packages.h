// Reports or installs the packages that hosts lack.
#pragma once

#include <set>
#include <vector>

#include "cli/context.h"

namespace cctl::cli {

// Without `install`: kBadInput if one of `services` needs a missing package, and otherwise a
// warning. Unreachable hosts are left to the command itself.
[[nodiscard]] Result<void> providePackages(Context& context, const std::vector<HostName>& hosts,
                                           const std::set<ServiceName>& services, bool install);

// The same for the hosts of a service or an application, and of the ingress if it has a route.
[[nodiscard]] Result<void> providePackagesFor(Context& context, const ServiceName& name,
                                              bool install);

}  // namespace cctl::cli
