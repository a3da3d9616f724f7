#include "ops/state/data_owners.h"

#include <algorithm>

#include "ops/state/record_codec.h"

namespace cctl::ops {
namespace {

struct StoredOwner {
  HostName host{};
  std::string left_at{};  // empty: it has not left
  bool is_unused = false;
};
CCTL_DESCRIBE(StoredOwner) {
  v("host", m.host), v("left_at", m.left_at), v.added("unused", m.is_unused);
}
struct StoredOwners {
  std::map<int, StoredOwner> owners{};
};
CCTL_DESCRIBE(StoredOwners) { v("owners", m.owners); }

std::string dataOwnersKey(const ServiceName& service) { return "data/" + service.str(); }

DataOwner ownerFrom(const StoredOwner& stored) {
  const Result<WallTime> left_at = parseTime(stored.left_at);
  return {stored.host, left_at ? std::optional(*left_at) : std::nullopt, stored.is_unused};
}

// Calls `edit` with the owner of each instance, which is empty if none is recorded.
Result<void> editDataOwners(registry::Registers& registers, const Placement& instances,
                            const std::function<void(const Placed&, DataOwner&)>& edit) {
  if (instances.empty()) return {};
  const std::string key = dataOwnersKey(instances.front().instance.service);
  CCTL_CHECK(updateRecord<StoredOwners>(registers, key, [&](StoredOwners& record) {
    for (const Placed& one : instances) {
      StoredOwner& stored = record.owners[one.instance.index];
      DataOwner owner = ownerFrom(stored);
      edit(one, owner);
      stored = {owner.host, owner.left_at ? formatTime(*owner.left_at) : "", owner.is_unused};
    }
  }));
  return {};
}

}  // namespace

Result<DataOwners> readDataOwners(registry::Registers& registers, const ServiceName& service) {
  CCTL_TRY(const auto record, readRecord<StoredOwners>(registers, dataOwnersKey(service)));
  DataOwners owners;
  for (const auto& [index, stored] : record.owners) owners[index] = ownerFrom(stored);
  return owners;
}

Result<void> recordDataOwners(registry::Registers& registers, const Placement& owners,
                              std::optional<WallTime> left_at, const Placement& fresh) {
  return editDataOwners(registers, owners, [&](const Placed& one, DataOwner& owner) {
    owner = {one.host, left_at,
             owner.host == one.host ? owner.is_unused : std::ranges::count(fresh, one) > 0};
  });
}

Result<void> recordDataUse(registry::Registers& registers, const Placement& ready) {
  return editDataOwners(registers, ready, [](const Placed& one, DataOwner& owner) {
    owner = {one.host, owner.host == one.host ? owner.left_at : std::nullopt};
  });
}

}  // namespace cctl::ops
