#include "ops/guests/guests.h"

#include <fmt/ranges.h>

#include "model/core/data_path.h"

namespace cctl::ops {

Result<Placement> placeGuest(const Manifest& guest, const Placement& before,
                             const Placement& owner) {
  if (owner.empty())
    return fail(
        Code::kRefused,
        "nothing was changed: {} uses the data of {}, which is not deployed; deploy that first",
        guest.service, guest.data_of);
  if (owner.front().instance.index != 0)
    return fail(
        Code::kRefused,
        "nothing was changed: {0} uses the data of {1}/0, and there is only {2}; export its "
        "data, retire {1}, import the data into {1}/0, and deploy it again",
        guest.service, guest.data_of, owner.front().instance);
  const auto count = static_cast<size_t>(guest.place.count.value_or(1));
  std::set<int> indexes;
  for (const Placed& one : before)
    if (indexes.size() < count) indexes.insert(one.instance.index);
  for (int index = 0; indexes.size() < count; ++index) indexes.insert(index);
  Placement placement;
  for (const int index : indexes) placement.push_back({{guest.service, index}, owner.front().host});
  return placement;
}

std::vector<ServiceName> guestsOf(const std::map<ServiceName, Desired>& all,
                                  const ServiceName& owner) {
  std::vector<ServiceName> guests;
  for (const auto& [service, desired] : all)
    if (desired.data_of == owner.str() && !desired.isRetired()) guests.push_back(service);
  return guests;
}

std::string linesInPlaceOfMounts(const Manifest& manifest, const InstanceId& owner,
                                 const std::string& root) {
  if (!manifest.container || manifest.data_of == owner.service) return "";
  std::vector<std::string> volumes;
  for (const HostMount& mount : manifest.container->mounts) {
    const std::optional<DataPath> path = parseDataPath(root, mount.host);
    if (!path || path->owner != owner) continue;
    const std::string name = path->below.substr(0, path->below.find('/'));
    volumes.push_back(fmt::format("{}: {}", name.empty() ? "NAME" : name,
                                  name == path->below && !name.empty() ? mount.inside : "PATH"));
  }
  if (volumes.empty()) return "";
  return fmt::format("`data_of: {}` and `volumes: {{{}}}`", owner.service,
                     fmt::join(volumes, ", "));
}

}  // namespace cctl::ops
