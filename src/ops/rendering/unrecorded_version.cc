#include "ops/rendering/unrecorded_version.h"

#include <algorithm>
#include <set>

namespace cctl::ops {

Result<std::string> findUnrecordedVersion(Operation& operation, const Snapshot& snapshot) {
  const Desired& desired = snapshot.desired;
  if (desired.spec_digest.empty()) return "";
  if (!desired.missed_version.empty()) return desired.missed_version;
  std::set<std::string> known{desired.version, desired.rolling_to};
  for (const GoodSpec& good : desired.good) known.insert(good.version);
  for (const auto& [host, state] : snapshot.hosts)
    for (const protocol::InstanceStatus& one : state.instances) {
      if (!one.current || !one.wanted || !known.insert(one.version).second) continue;
      CCTL_TRY(const auto digest,
               readReleaseDigest(operation.registers, snapshot.service, Version(one.version)));
      if (!digest && one.version != kSystemVersion) return one.version;
    }
  return "";
}

std::string describeUnrecordedVersion(const Inventory& inventory, const Snapshot& snapshot,
                                      const std::string& version) {
  return fmt::format(
      "the registry has missed a deploy of {1}, which was found on a host; 'clusterctl deploy {0} "
      "{1}' keeps that version, and 'clusterctl apply {0} --set {0}={2}' goes back to {2}",
      inventory.applicationOf(snapshot.service), version, snapshot.desired.version);
}

}  // namespace cctl::ops
