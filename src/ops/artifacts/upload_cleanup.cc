#include "ops/artifacts/upload_cleanup.h"

#include <algorithm>

#include "protocol/staging.h"
#include "release/release_store.h"

namespace cctl::ops {

// Needs no lock: a command records a version's digest before it sends the release to any host.
Result<void> discardUploadedCopy(Operation& operation, HostConnection& host,
                                 const ServiceName& service, const ReleaseInfo& info) {
  CCTL_TRY(const auto recorded, readReleaseDigest(operation.registers, service, info.version));
  if (recorded == info.digest) return {};
  const protocol::ReleaseRemoveRequest request{service.str(), info.version.str(), info.digest,
                                               operation.caller(0)};
  CCTL_CHECK(host.shim->call<protocol::Empty>(request, Deadline::in(kRequestTimeout)));
  return {};
}

Result<void> trimMasterStore(const Operation& operation, const ServiceName& application) {
  constexpr size_t kNewestKept = 3;
  std::set<std::string> used;
  for (const ServiceName& process : operation.inventory().processesOf(application)) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, process));
    used.insert({desired.version, desired.rolling_to, desired.last_good});
  }
  const release::ReleaseStore store(operation.inventory().releases);
  CCTL_TRY(release::StoreListing listing, store.list(application));
  std::ranges::sort(listing.releases, std::greater(), &release::ReleaseSummary::added);
  for (size_t i = kNewestKept; i < listing.releases.size(); ++i)
    if (const Version& version = listing.releases[i].version; !used.contains(version.str()))
      CCTL_CHECK(store.remove(application, version));
  return {};
}

}  // namespace cctl::ops
