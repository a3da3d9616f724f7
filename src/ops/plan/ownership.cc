#include "ops/plan/ownership.h"

#include <algorithm>

#include "ops/advice/remedies_fixed.h"

namespace cctl::ops {

Result<std::optional<HostName>> findDataOwner(const InstanceId& id, const DataCopies& copies) {
  const auto refuse = [&](const std::string& why) {
    return fail(Code::kRefused, "{} was not placed: {}, or pass --without-data: {}", id, why,
                kWhatIsLost);
  };
  const auto& [recorded, written, unreachable, may_have_data] = copies;
  if (recorded && unreachable.contains(recorded->host))
    return refuse(fmt::format("its data is on {}, which cannot be reached; bring that host back",
                              recorded->host));
  const auto is_later = [&](const auto& copy) {
    return copy.first != copies.recorded->host && copy.second > *copies.recorded->left_at;
  };
  if (recorded && recorded->left_at && std::ranges::none_of(written, is_later))
    return recorded->host;
  if (!unreachable.empty() && (recorded || may_have_data || !written.empty()))
    return refuse(
        fmt::format("its newest data may be on {}, which cannot be reached; bring that back",
                    fmt::join(unreachable, ", ")));
  if (written.empty()) return std::nullopt;
  const auto newest =
      std::ranges::max_element(written, {}, [](const auto& one) { return one.second; });
  if (written.size() == 1) return newest->first;
  if (recorded && written.contains(recorded->host) && written.at(recorded->host) == newest->second)
    return recorded->host;
  std::vector<std::string> all;
  all.reserve(written.size());
  for (const auto& [host, at] : written)
    all.push_back(fmt::format("{} (changed at {})", host, formatTime(at)));
  return refuse(
      fmt::format("its data is on {}, and the registry does not say which is current; rename the "
                  "other data directories",
                  fmt::join(all, " and ")));
}

std::string whyDataIsAbsent(const Snapshot& snapshot, const DataOwners& owners, const Placed& where,
                            const protocol::DataInfo& found) {
  const Desired& desired = snapshot.desired;
  const int index = where.instance.index;
  if (found.is_noted || !found.empty || snapshot.current(where.host, index) != nullptr)
    return found.storage.absent;
  // An older clusterctl may have placed or moved it without recording the owner.
  const auto owner = owners.find(index);
  const bool had_data = owner != owners.end() && owner->second.host == where.host
                            ? !owner->second.is_unused
                            : isPlacedOn(desired, index, where.host) && !desired.version.empty() &&
                                  (desired.rolling_to.empty() || owner != owners.end() ||
                                   snapshot.endpointOf(index) != nullptr);
  return had_data ? "the host has nothing of it, and may have been installed again" : "";
}

Placement withReturningInstances(Placement before, const Placement& placed,
                                 const DataOwners& owners) {
  for (const Placed& fresh : instancesNotIn(placed, before))
    for (const auto& [index, owner] : owners) {
      const InstanceId id{fresh.instance.service, index};
      if (owner.host != fresh.host || std::ranges::count(before, id, &Placed::instance) > 0)
        continue;
      before.push_back({id, owner.host});
      break;
    }
  std::sort(before.begin(), before.end());
  return before;
}

Placement instancesNotIn(Placement placement, const Placement& other) {
  std::set<InstanceId> known;
  for (const Placed& one : other) known.insert(one.instance);
  std::erase_if(placement, [&](const Placed& one) { return known.contains(one.instance); });
  return placement;
}

}  // namespace cctl::ops
