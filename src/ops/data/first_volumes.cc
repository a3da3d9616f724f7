#include "ops/data/first_volumes.h"

#include <algorithm>

#include "ops/advice/refusals.h"
#include "ops/core/render.h"
#include "ops/data/data_copy.h"
#include "ops/data/data_loss.h"
#include "protocol/layer_files.h"

namespace cctl::ops {
namespace {

enum class LayerQuestion { kOnlyAsk, kKeep };

Result<protocol::LayerFilesReply> askAboutLayer(Operation& operation, const Manifest& manifest,
                                                const ObservedInstance& old,
                                                LayerQuestion question) {
  if (old.difference.new_volumes.empty() || !old.running) return protocol::LayerFilesReply();
  CCTL_TRY(const HostConnection* host, operation.fleet.await(old.host));
  if (host->bare) return protocol::LayerFilesReply();  // only in a dry run
  protocol::LayerFilesRequest request{
      .instance = operation.ref(old.id),
      .owner = operation.ref(manifest.isGuest() ? InstanceId{manifest.data_of, 0} : old.id),
      .volumes = {},
      .keeps = question == LayerQuestion::kKeep,
      .generation = old.generation};
  for (const std::string& name : old.difference.new_volumes)
    request.volumes[name] = manifest.container->volumes.at(name);
  return host->shim->call<protocol::LayerFilesReply>(request, Deadline::in(kCopySilence),
                                                     operation.cancel, {}, kCopySilence);
}

Result<void> refuseUnfilledVolume(const Operation& operation, const Intent& intent,
                                  const InstanceId& id, const std::string& files,
                                  const std::string& advice) {
  return refuseOrWarn(operation,
                      {fmt::format("for {}, its new volume would start without {}", id, files),
                       advice + "; --without-data goes on anyway"},
                      intent.without_data);
}

}  // namespace

Result<void> checkFirstVolumes(Operation& operation, const Planned& planned) {
  const Intent& intent = planned.intent;
  const Manifest& manifest = intent.manifest();
  if (!manifest.container || manifest.container->discards_data || intent.isRollback()) return {};
  Refusals refusals;
  for (const ObservedInstance& old : planned.snapshot.compared) {
    CCTL_TRY(const auto found, askAboutLayer(operation, manifest, old, LayerQuestion::kOnlyAsk));
    for (const protocol::LayerPath& path : found.paths) {
      const std::string files = "the files in " + path.inside;
      const Result<void> comes =
          path.obstacle.empty()
              ? checkVolumeIsFilledInTime(operation, planned, {old.id, old.host}, files)
              : refuseUnfilledVolume(operation, intent, old.id, "some of " + files, path.obstacle);
      refusals.add(comes);
      if (comes && !intent.without_data && operation.reported->isNew(old.id.text() + files))
        operation.events.step(old.id.text(), "its new volume takes over " + files);
    }
  }
  return refusals.result();
}

Result<void> keepFilesForVolumes(Operation& operation, const Planned& planned) {
  for (const ObservedInstance& old : planned.snapshot.compared)
    CCTL_CHECK(askAboutLayer(operation, planned.intent.manifest(), old, LayerQuestion::kKeep));
  return {};
}

Result<void> checkVolumeIsFilledInTime(const Operation& operation, const Planned& planned,
                                       const Placed& where, const std::string& files) {
  const Intent& intent = planned.intent;
  const bool hook_comes_first = intent.manifest().hooks.pre_deploy && !intent.isRollback() &&
                                intent.setting.version.str() != planned.snapshot.desired.version;
  const bool moves = std::ranges::count(planned.moves(), where.instance, &Move::id) > 0;
  if (!hook_comes_first && !moves) return {};
  return refuseUnfilledVolume(
      operation, intent, where.instance, files,
      fmt::format("first add only the volume, with 'clusterctl apply {}', which fills it before {}",
                  intent.setting.inventory->applicationOf(intent.service()),
                  moves ? "the move" : "any migration"));
}

}  // namespace cctl::ops
