#include "ops/data/data_copies.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "ops/core/render.h"
#include "ops/data/data_copy.h"
#include "ops/state/data_owners.h"
#include "ops/state/read_sets.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

Result<std::vector<DataCopy>> copiesOn(Operation& operation, const HostConnection& host,
                                       const std::string& service, size_t at_once) {
  CCTL_TRY(const auto list, host.shim->call<protocol::DataList>(
                                protocol::DataListRequest{service}, Deadline::in(kCopySilence),
                                operation.cancel, {}, kCopySilence));
  std::vector<DataCopy> copies;
  for (const auto& [ref, tag, info] : list.copies) {
    DataCopy& copy = copies.emplace_back(
        DataCopy{{{ServiceName(ref.service), ref.index}, host.name},
                 tag.empty() ? paths::dataDir(host.root, ref.service, ref.index)
                             : paths::setAsideDataDir(host.root, ref.service, ref.index, tag),
                 !tag.empty()});
    if (tag.starts_with(protocol::kMovedCopyTag)) {
      copy.is_set_aside = false;
      copy.is_owners = false;
    }
  }
  std::vector<Result<protocol::DataInfo>> infos(copies.size());
  operation.runtime().forEach(copies.size(), at_once, [&](size_t i) {
    const protocol::DataCopyRef& copy = list.copies[i];
    infos[i] = copy.info ? *copy.info
                         : inspectData(operation, host.name, {copy.instance, true, copy.set_aside});
  });
  for (size_t i = 0; i < copies.size(); ++i) {
    CCTL_TRY(copies[i].info, std::move(infos[i]));
  }
  return copies;
}

Result<std::map<int, HostName>> ownersOf(registry::Registers& registers,
                                         const ServiceName& service) {
  CCTL_TRY(const DataOwners recorded, readDataOwners(registers, service));
  CCTL_TRY(const Desired desired, readDesired(registers, service));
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
  // Each inspection takes one of a shim's 64 workers, which other commands need too.
  constexpr size_t kMostOnOneHost = 16;
  const size_t at_once = std::min(kMostOnOneHost, itemsAtOnce(operation.fleet, hosts.size()));
  const auto found = forEachOf<std::vector<DataCopy>>(
      operation.fleet, hosts,
      [&](const HostConnection* host) { return copiesOn(operation, *host, service, at_once); });
  std::vector<ServiceName> services;
  for (const auto& copies : found)
    for (const DataCopy& copy : copies.value_or(std::vector<DataCopy>()))
      services.push_back(copy.where.instance.service);
  std::optional<registry::RegisterSnapshot> records;  // without copies, it needs no quorum
  if (!services.empty()) {
    CCTL_TRY(records,
             registry::RegisterSnapshot::take(
                 operation.registers, registersOfServices({"data/", "desired/"}, services)));
  }
  std::map<ServiceName, std::map<int, HostName>> owners;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!found[i]) listing.missed.emplace(hosts[i]->name, found[i].error());
    for (DataCopy copy : found[i].value_or(std::vector<DataCopy>())) {
      const auto& [id, host] = copy.where;
      if (!owners.contains(id.service)) {
        CCTL_TRY(owners[id.service], ownersOf(*records, id.service));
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
