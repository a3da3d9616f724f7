// The releases that hosts have.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "protocol/releases.h"
#include "release/sign_off.h"

namespace cctl::ops {

using InstalledReleases = std::vector<protocol::InstalledRelease>;

// Of all services if the name is empty.
[[nodiscard]] Result<InstalledReleases> askReleases(ShimClient& shim, const ServiceName& service,
                                                    Deadline deadline, const CancelToken* cancel);

struct HostedRelease {
  ServiceName service{};
  std::string version{};
  std::string digest{};
  std::vector<HostName> hosts{};
  std::optional<WallTime> arrived{};  // on the first host, by our clock; an older shim does not say
};

// In the order of their arrival. The hosts that do not answer go to `missed`.
std::vector<HostedRelease> surveyReleases(Operation& operation, const ServiceName& service,
                                          const std::vector<HostName>& hosts, HostErrors& missed);

// A host that got a release before it was signed lacks that signature, so all are asked.
struct HostSignatures {
  std::vector<release::StoredSignature> found{};  // not verified yet
  std::set<HostName> holders{};                   // of the release
  std::set<HostName> with_other_content{};        // under its version
  HostErrors missed{};
};
// The hosts know the release under the name of `process`. Their connections must have been begun.
[[nodiscard]] Result<HostSignatures> fetchSignatures(Operation& operation,
                                                     const ServiceName& process,
                                                     const ReleaseInfo& info,
                                                     const std::vector<HostName>& hosts);

}  // namespace cctl::ops
