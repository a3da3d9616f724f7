#include "ops/engine/layer_databases.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "ops/engine/data_copy.h"
#include "ops/plan/downtime.h"
#include "ops/plan/storage_warnings.h"

namespace cctl::ops {
namespace {

Placement placesOfDiscardedLayers(const Planned& planned) {
  std::set<InstanceId> ending;
  for (const Wave& wave : planned.plan.waves)
    for (const Step& step : wave.steps)
      for (const OldGeneration& one : endedBy(step)) ending.insert(one.place().instance);
  // A hook also runs for a stopped instance, whose databases wait for their volume.
  if (planned.intent.isRollout()) ending.insert(planned.plan.held.begin(), planned.plan.held.end());
  Placement places = placementOf(planned.intent.service(), planned.snapshot.desired);
  std::erase_if(places, [&](const Placed& one) {
    return !ending.contains(one.instance) || !planned.snapshot.hosts.contains(one.host);
  });
  return places;
}

// The host fills a volume when the instance starts. A hook would create a database there earlier.
Result<void> checkVolumeIsSeeded(const Planned& planned, const Placed& where,
                                 const std::string& path) {
  const Intent& intent = planned.intent;
  const bool hook_comes_first = intent.manifest().hooks.pre_deploy && !intent.is_rollback &&
                                intent.setting.version.str() != planned.snapshot.desired.version;
  if (intent.without_data || (!hook_comes_first && !intent.handovers.contains(where.instance)))
    return {};
  return fail(Code::kRefused,
              "{} was not changed, because its new volume would start without the database {}; "
              "first add only the volume, with 'clusterctl apply {}', which moves the database "
              "there at its next start; --without-data goes on without it",
              where.instance, path, intent.setting.inventory->applicationOf(intent.service()));
}

}  // namespace

Result<void> checkLayerDatabases(Operation& operation, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  if (!manifest.container || manifest.container->discards_data) return {};
  const auto gets_volume = [&](const protocol::LayerDatabase& one) {
    const auto has_it = [&](const std::string& inside) {
      return one.path.starts_with(inside + "/");
    };
    return planned.intent.isRollout() &&
           (std::ranges::any_of(manifest.container->volumes, has_it,
                                [](const auto& volume) { return volume.second; }) ||
            std::ranges::any_of(manifest.container->mounts, has_it, &HostMount::inside));
  };
  const Placement places = placesOfDiscardedLayers(planned);
  const auto answers =
      forEachOf<protocol::DataInfo>(operation.fleet, places, [&](const Placed& one) {
        return inspectData(operation, one.host, {operation.ref(one.instance)});
      });
  for (size_t i = 0; i < places.size(); ++i) {
    // A host that does not answer still sets its databases aside.
    protocol::LayerDatabases found = answers[i].value_or(protocol::DataInfo()).layer_databases;
    if (found.empty()) continue;
    const std::string name = places[i].instance.text();
    CCTL_TRY(const HostConnection* host, operation.fleet.await(places[i].host));
    if (const auto kept = std::ranges::find_if(found, gets_volume); kept != found.end()) {
      CCTL_CHECK(checkVolumeIsSeeded(planned, places[i], kept->path));
      if (operation.reported->isNew("seed " + name))
        operation.events.step(
            name, fmt::format("its volume gets the {} that was last in use, unless it has one; {} "
                              "keeps the copies in {}",
                              kept->path, host->name, paths::setAsideLayersDir(host->root, name)));
    }
    std::erase_if(found, gets_volume);
    if (found.empty() || std::ranges::count(planned.plan.held, places[i].instance) > 0) continue;
    operation.warnOnce(name, fmt::format("{}; {} sets it aside in {}; to keep it in use, {}",
                                         layerDatabasesText(found), host->name,
                                         paths::setAsideLayersDir(host->root, name),
                                         linesToKeep(found, &manifest)));
  }
  return {};
}

}  // namespace cctl::ops
