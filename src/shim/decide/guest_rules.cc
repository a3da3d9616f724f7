#include "shim/decide/guest_rules.h"

#include "model/core/data_path.h"
#include "model/core/host_paths.h"

namespace cctl::shim {

std::vector<DataUse> dataUsesOf(const std::string& root, const protocol::GenerationSpec& spec) {
  std::vector<DataUse> uses;
  if (!spec.data_of.empty()) uses.push_back({.owner = spec.dataOwner(), .is_guest = true});
  if (!spec.container) return uses;
  for (const HostMount& mount : spec.container->mounts)
    if (const auto path = parseDataPath(root, mount.host);
        path && path->owner.service.str() != spec.service)
      uses.push_back({.owner = {path->owner.service.str(), path->owner.index}});
  return uses;
}

DataAccess accessFor(const DataUse& use, const OwnerState& owner) {
  if (owner.held >= DataAccess::kClosed) return DataAccess::kClosed;
  if (use.is_guest) return owner.in_handover || owner.waits ? DataAccess::kClosed : owner.held;
  return owner.is_here && owner.in_handover ? DataAccess::kClosed : DataAccess::kOpen;
}

bool keepsRun(const DataUse& use, const OwnerState& owner) {
  return !use.is_guest && owner.held != DataAccess::kReplaced;
}

bool mayRunTogether(const protocol::GenerationSpec& a, const protocol::GenerationSpec& b) {
  return (!a.stateful && !b.stateful) || (a.generation > b.generation ? a : b).overlaps;
}

std::string usedDataDir(const std::string& root, const protocol::GenerationSpec& spec) {
  const auto [service, index] = spec.dataOwner();
  return paths::dataDir(root, service, index);
}

}  // namespace cctl::shim
