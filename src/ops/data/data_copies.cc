#include "ops/data/data_copies.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "ops/core/render.h"
#include "ops/data/data_copy.h"
#include "ops/state/data_owners.h"

namespace cctl::ops {
namespace {

Result<std::vector<DataCopy>> copiesOn(Operation& operation, const HostConnection& host,
                                       const std::string& service) {
  CCTL_TRY(const auto list, host.shim->call<protocol::DataList>(protocol::DataListRequest{service},
                                                                Deadline::in(kRequestTimeout)));
  std::vector<DataCopy> copies;
  for (const auto& [ref, tag] : list.copies) {
    DataCopy& copy = copies.emplace_back(
        DataCopy{{{ServiceName(ref.service), ref.index}, host.name},
                 tag.empty() ? paths::dataDir(host.root, ref.service, ref.index)
                             : paths::setAsideDataDir(host.root, ref.service, ref.index, tag),
                 !tag.empty()});
    if (tag.starts_with(protocol::kMovedCopyTag)) {
      copy.is_set_aside = false;
      copy.is_owners = false;
    }
    CCTL_TRY(copy.info, inspectData(operation, host.name, {ref, true, tag}));
  }
  return copies;
}

Result<std::map<int, HostName>> ownersOf(Operation& operation, const ServiceName& service) {
  CCTL_TRY(const DataOwners recorded, readDataOwners(operation.registers, service));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  std::map<int, HostName> owners;
  for (const auto& [index, owner] : recorded) owners[index] = owner.host;
  for (const auto& [index, host] : desired.placement) owners[index] = HostName(host);
  return owners;
}

}  // namespace

Result<DataListing> listData(Operation& operation, const std::string& service) {
  const Inventory& inventory = operation.inventory();
  operation.fleet.begin(allHosts(inventory), Need::kShim);
  DataListing listing;
  const auto hosts = connectedOf(operation.fleet, allHosts(inventory), listing.missed);
  const auto found = forEachOf<std::vector<DataCopy>>(
      operation.fleet, hosts,
      [&](const HostConnection* host) { return copiesOn(operation, *host, service); });
  std::map<ServiceName, std::map<int, HostName>> owners;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!found[i]) listing.missed.emplace(hosts[i]->name, found[i].error());
    for (DataCopy copy : found[i].value_or(std::vector<DataCopy>())) {
      const auto& [id, host] = copy.where;
      if (!owners.contains(id.service)) {
        CCTL_TRY(owners[id.service], ownersOf(operation, id.service));
      }
      const std::map<int, HostName>& known = owners.at(id.service);
      if (!copy.is_owners && (copy.is_set_aside || known.contains(id.index)))
        copy.is_owners = !copy.is_set_aside && known.at(id.index) == host;
      const Manifest* manifest = inventory.findService(id.service);
      if (!copy.info.empty || (copy.is_owners == true && manifest != nullptr && manifest->stateful))
        listing.copies.push_back(std::move(copy));
    }
  }
  std::ranges::stable_sort(listing.copies, {}, &DataCopy::where);
  return listing;
}

}  // namespace cctl::ops
