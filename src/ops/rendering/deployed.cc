#include "ops/rendering/deployed.h"

#include "ops/artifacts/specs.h"
#include "ops/core/command_snapshot.h"
#include "ops/core/recent_reads.h"
#include "ops/plan/dependent_plan.h"
#include "ops/state/read_sets.h"

namespace cctl::ops {

Result<RunSetting> deployedSetting(Operation& operation, const ServiceName& service,
                                   const RolloutTarget& target) {
  const Version version(target.version);
  CCTL_TRY(std::optional<Spec> spec, fetchSpecIfEdited(operation, service, version, target.spec));
  CCTL_TRY(const auto release, readReleaseDigest(operation.registers, service, version));
  const auto edited =
      spec ? std::make_shared<const Inventory>(withSpec(operation.inventory(), std::move(*spec)))
           : nullptr;
  const Inventory& inventory = edited ? *edited : operation.inventory();
  return RunSetting{
      &inventory,   inventory.findService(service), version, release.value_or(""), nullptr, edited,
      target.values};
}

static Result<ServiceMap> readDeployedManifests(Operation& operation) {
  CCTL_TRY(const auto snapshot,
           CommandSnapshot::read(operation, allDesiredRegisters(operation.inventory())));
  Operation& seen = snapshot->operation();
  CCTL_TRY(const auto all, operation.specs->readAll(seen.registers));
  ServiceMap services;
  for (const auto& [service, desired] : *all) {
    const std::string& digest = desired.spec_digest;
    const Manifest* today = operation.inventory().findService(service);
    const Manifest* manifest = operation.specs->find(digest);
    if (manifest == nullptr && !digest.empty()) {
      const auto spec = fetchSpecIfEdited(seen, service, Version(desired.version), digest);
      if (!spec && waitsForNext(spec.error().code)) return fail(spec.error());
      if (spec && (*spec || today != nullptr))
        manifest = operation.specs->keep(digest, *spec ? (*spec)->manifest : *today);
    }
    if (manifest == nullptr) manifest = today;
    if (manifest != nullptr) services.emplace(service, *manifest);
  }
  return services;
}

Result<const ServiceMap*> servicesAsDeployed(Operation& operation) {
  if (operation.deployed) return operation.deployed.get();
  CCTL_TRY(operation.deployed, RecentReads::get(operation.recent, &RecentReads::Entries::deployed,
                                                [&] { return readDeployedManifests(operation); }));
  return operation.deployed.get();
}

RunSetting plainSetting(const Operation& operation, const ServiceMap& services,
                        const ServiceName& service) {
  if (const auto found = services.find(service); found != services.end())
    return {&operation.inventory(), &found->second};
  const auto stand_in = std::make_shared<Manifest>();
  stand_in->service = service;
  stand_in->upgrade.drain = kLeastDrain;
  return {.inventory = &operation.inventory(), .manifest = stand_in.get(), .owner = stand_in};
}

}  // namespace cctl::ops
