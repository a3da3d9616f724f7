// Which release first understood each part of an inventory.
#pragma once

#include <string>
#include <vector>
#include "model/config/inventory.h"

namespace cctl {

struct VersionedUse {
  std::string subject;  // the service, or "cluster.yaml"
  std::string what;     // a key such as "route.sticky", a filter or a value
  std::string since;
};
using VersionedUses = std::vector<VersionedUse>;

// Both leave out what every release with masters understands. A key counts with any value.
VersionedUses versionedUsesOf(const Inventory& inventory, const Manifest& manifest);
VersionedUses versionedUsesOfCluster(const Inventory& inventory);

// kRefused if installed masters of this version would reject one of the uses. The version is empty
// if none is installed.
[[nodiscard]] Result<void> checkMastersAccept(const std::string& masters,
                                              const VersionedUses& uses);

// Whether installed masters of this version are from a later release than `own`.
bool areMastersNewer(const std::string& masters, const std::string& own);

}  // namespace cctl
