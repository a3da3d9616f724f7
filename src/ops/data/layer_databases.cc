#include "ops/data/layer_databases.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "ops/advice/refusals.h"
#include "ops/data/data_copy.h"
#include "ops/data/first_volumes.h"
#include "ops/data/storage_warnings.h"
#include "ops/serving/downtime.h"

namespace cctl::ops {
namespace {

Placement placesOfDiscardedLayers(const Planned& planned) {
  std::set<InstanceId> ending;
  for (const Wave& wave : planned.plan.waves)
    for (const Step& step : wave.steps)
      for (const OldGeneration& one : endedBy(step)) ending.insert(one.place().instance);
  // Include stopped instances, because a hook runs for them too, and their databases are not yet in
  // the volume.
  if (planned.intent.isRollout()) ending.insert(planned.plan.held.begin(), planned.plan.held.end());
  Placement places = placementOf(planned.intent.service(), planned.snapshot.desired);
  std::erase_if(places, [&](const Placed& one) {
    return !ending.contains(one.instance) || !planned.snapshot.hosts.contains(one.host);
  });
  return places;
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
  Refusals refusals;
  for (size_t i = 0; i < places.size(); ++i) {
    // Ignore a host that does not answer. Its shim sets the databases aside anyway.
    protocol::LayerDatabases found = answers[i].value_or(protocol::DataInfo()).layer_databases;
    if (found.empty()) continue;
    const std::string name = places[i].instance.text();
    CCTL_TRY(const HostConnection* host, operation.fleet.await(places[i].host));
    if (const auto kept = std::ranges::find_if(found, gets_volume); kept != found.end()) {
      refusals.add(
          checkVolumeIsFilledInTime(operation, planned, places[i], "the database " + kept->path));
      if (refusals.result() && operation.reported->isNew("seed " + name))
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
  return refusals.result();
}

}  // namespace cctl::ops
