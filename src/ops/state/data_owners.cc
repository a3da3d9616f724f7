#include "ops/state/data_owners.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/stored_format.h"

namespace cctl::ops {
namespace {

constexpr int kDataOwnersFormat = 1;

std::string dataOwnersKey(const ServiceName& service) { return "data/" + service.str(); }

JsonText encodeDataOwners(const DataOwners& owners) {
  Json all = Json::object();
  for (const auto& [index, owner] : owners)
    all[std::to_string(index)] = {{"host", owner.host.str()},
                                  {"left_at", owner.left_at ? formatTime(*owner.left_at) : ""},
                                  {"unused", owner.is_unused}};
  return {dumpJson(Json{{"format", kDataOwnersFormat}, {"owners", all}})};
}

Result<DataOwners> decodeDataOwners(const JsonText& value, const std::string& key) {
  DataOwners owners;
  if (value.isNull()) return owners;
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kDataOwnersFormat, "register " + key));
  try {
    for (const auto& [index, one] : json.at("owners").items()) {
      DataOwner& owner = owners[std::stoi(index)];
      owner.host = HostName(one.at("host").get<std::string>());
      if (const auto at = parseTime(one.at("left_at").get<std::string>())) owner.left_at = *at;
      owner.is_unused = one.value("unused", false);
    }
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register {}: {}", key, jsonProblem(error));
  }
  return owners;
}

// Calls `edit` with the owner of each instance, which is empty if none is recorded.
Result<void> editDataOwners(registry::Registers& registers, const Placement& instances,
                            const std::function<void(const Placed&, DataOwner&)>& edit) {
  if (instances.empty()) return {};
  const std::string key = dataOwnersKey(instances.front().instance.service);
  CCTL_CHECK(registry::update(registers, key,
                              [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
                                CCTL_TRY(DataOwners after, decodeDataOwners(stored.value, key));
                                for (const Placed& one : instances)
                                  edit(one, after[one.instance.index]);
                                return encodeDataOwners(after);
                              }));
  return {};
}

}  // namespace

Result<DataOwners> readDataOwners(registry::Registers& registers, const ServiceName& service) {
  const std::string key = dataOwnersKey(service);
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(key));
  return decodeDataOwners(stored.value, key);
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
