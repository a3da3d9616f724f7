// The built-in manifest of installed masters.
#pragma once

#include <string>
#include <vector>

#include "model/config/spec.h"
#include "ops/artifacts/push.h"

namespace cctl::ops {

inline constexpr char kMasterProgram[] = "bin/clusterctl";

// The API settings are arguments, so that no later inventory can keep a master from restarting.
// `tls_digest` makes a new certificate a change of the spec.
[[nodiscard]] Result<Spec> masterSpec(const ServeSettings& settings,
                                      const std::vector<HostName>& hosts, const Version& version,
                                      bool as_root, const std::string& tls_digest);

}  // namespace cctl::ops
