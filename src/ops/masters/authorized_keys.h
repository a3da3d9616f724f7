// Authorizes the keys of installed masters for the operator's login on a host.
#pragma once

#include <string>
#include <vector>

#include "ops/fleet/host_pool.h"
#include "ops/masters/bundle.h"
#include "ops/state/master_record.h"

namespace cctl::ops {

// One line for each key. It allows nothing but the relay to the shim in `root`.
std::vector<std::string> authorizedLines(const std::string& cluster, const std::string& root,
                                         const MasterKeys& keys, const MasterKeys& ecdsa_keys = {});

// The content of an authorized_keys file in which this cluster's masters have exactly `lines`.
// All other lines stay as they are.
std::string withAuthorizedLines(std::string_view content, const std::string& cluster,
                                const std::vector<std::string>& lines);

// Changes when a host's route may have changed, or when the host may lack one of the keys.
std::string routeStamp(const Host& host, const HostConnection& connection, const MasterKeys& keys);

struct Authorization {
  MasterRoute route{};    // without its stamp
  std::string problem{};  // why authorized_keys could not be changed; empty: it is as desired
};

// Without keys, it removes the masters' lines.
[[nodiscard]] Result<Authorization> authorizeMasters(HostConnection& host,
                                                     const std::string& cluster,
                                                     const MasterRecord& masters,
                                                     const CancelToken* cancel);

}  // namespace cctl::ops
