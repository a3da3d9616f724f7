#include "ops/data/former_names.h"

#include <nlohmann/json.hpp>

#include "ops/artifacts/specs.h"
#include "ops/data/storage_warnings.h"
#include "ops/state/data_owners.h"

namespace cctl::ops {
namespace {

// Whether `fresh` is the successor of `other`. If `other` has become an application, its first
// process that keeps files is. Otherwise their commands, images and volumes are compared.
bool takesPlaceOf(Operation& operation, const Manifest& fresh, const ServiceName& other,
                  const Desired& desired) {
  const Inventory& inventory = operation.inventory();
  if (inventory.applicationOf(fresh.service) == other)
    for (const ServiceName& process : inventory.processesOf(other))
      if (keepsFiles(inventory.services.at(process))) return process == fresh.service;
  const auto spec =
      fetchSpec(operation, other, desired.spec_digest, hostsToAsk(inventory, desired));
  const auto program = [](const Manifest& of) {
    Json keys = Json::parse(of.source.canonical());
    return Json::array({keys["run"], keys["image"], keys["volumes"]});
  };
  return spec && program(spec->manifest) == program(fresh);
}

// Whether the former service's files differ from the imported copy. An import keeps the times of
// files to the second, so the two differ once either side has written.
bool differsFromImport(Operation& operation, FileSurvey& survey, const Placement& former,
                       const ServiceName& fresh, const DataOwners& imported) {
  const auto state_of = [&](const Placed& where) {
    const protocol::DataInfo found =
        survey.inspect(where, {.instance = operation.ref(where.instance), .whole = true});
    return std::pair(
        std::chrono::floor<std::chrono::seconds>(found.written_at.value_or(WallTime())),
        found.bytes);
  };
  return std::ranges::any_of(former, [&](const Placed& one) {
    const int index = one.instance.index;
    return imported.contains(index) &&
           state_of(one) != state_of({{fresh, index}, imported.at(index).host});
  });
}

}  // namespace

Result<std::map<ServiceName, bool>> findFormerNames(Operation& operation, FileSurvey& survey,
                                                    const Manifest& fresh) {
  std::map<ServiceName, bool> names;
  if (!keepsFiles(fresh)) return names;
  CCTL_TRY(const DataOwners imported, readDataOwners(operation.registers, fresh.service));

  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  for (const auto& [service, desired] : all) {
    if (desired.placement.empty() || operation.inventory().services.contains(service)) continue;
    CCTL_TRY(const DataOwners owners, readDataOwners(operation.registers, service));
    // Skip a service whose data was imported, unless it still runs and has written since.
    if (!imported.empty() && (stoppedIndexes(desired).size() == desired.placement.size() ||
                              !takesPlaceOf(operation, fresh, service, desired) ||
                              !differsFromImport(operation, survey, placementOf(service, desired),
                                                 fresh.service, imported)))
      continue;
    if (!owners.empty())
      names[service] = takesPlaceOf(operation, fresh, service, desired);
    else if (!fresh.shared.empty() && takesPlaceOf(operation, fresh, service, desired) &&
             !survey.nameFiles(placementOf(service, desired), {"."}).empty())
      names[service] = true;
  }
  return names;
}

}  // namespace cctl::ops
