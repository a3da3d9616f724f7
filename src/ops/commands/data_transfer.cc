#include "ops/commands/data_transfer.h"

#include "ops/change/finish.h"
#include "ops/commands/service_action.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/data/data_copy.h"
#include "ops/data/data_to_tar.h"
#include "ops/data/storage_warnings.h"
#include "ops/data/tar_to_data.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/executor.h"
#include "ops/engine/instance_repair.h"
#include "ops/guests/data_change.h"
#include "ops/guests/job_wait.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/occupancy.h"
#include "ops/plan/handovers.h"
#include "ops/rendering/deployed.h"
#include "ops/runs/work_in_progress.h"
#include "ops/state/data_owners.h"

namespace cctl::ops {
namespace {

// Runs its argument while the instance is stopped.
using Pause = std::function<Result<void>(const std::function<Result<void>()>&)>;
using Transfer = std::function<Result<void>(const Effects&, HostConnection&, const Pause&)>;

// Where a stateful instance that has never run would be placed. A deploy then follows its data.
Result<Placement> firstPlacement(Operation& operation, const Manifest& manifest, Placement placed,
                                 const DataOwners& owners) {
  for (const auto& [index, owner] : owners)
    placed = withMoved({{{manifest.service, index}, owner.host}}, placed);
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(Occupancy occupancy,
           readOccupancy(operation, readFootprints(operation, footprintOf(manifest).hasLimit())));
  Result<Placing> placing;
  chooseBySize(operation, inventory, manifest, occupancy, [&] {
    placing = placeAll(
        {.inventory = inventory, .manifest = manifest, .occupancy = occupancy, .is_deploy = true},
        placed);
    return placing ? placing->chosenHosts() : std::vector<HostName>();
  });
  if (!placing) return fail(placing.error());
  return std::move(placing->placement);
}

// The host that has the instance's data. A stateful instance has data also while it is not
// deployed.
Result<HostName> hostOfData(Operation& operation, const InstanceId& id, bool imports) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, id.service));
  if (!desired.data_of.empty())
    return fail(Code::kUsage, "{0} uses the data of {1}; name {1}/0", id, desired.data_of);
  if (desired.placement.contains(id.index)) return HostName(desired.placement.at(id.index));
  CCTL_TRY(const DataOwners owners, readDataOwners(operation.registers, id.service));
  if (owners.contains(id.index)) return owners.at(id.index).host;
  if (const Manifest* manifest = operation.inventory().findService(id.service);
      imports && manifest != nullptr && manifest->stateful) {
    CCTL_TRY(const Placement placement,
             firstPlacement(operation, *manifest, placementOf(id.service, desired), owners));
    for (const Placed& one : placement)
      if (one.instance == id) return one.host;
  }
  return fail(Code::kUsage,
              "{} is not deployed; see 'clusterctl status {}' and 'clusterctl data list'", id,
              id.service);
}

// The container settings of the service. Null if it has no image.
Result<const ContainerSettings*> containerOf(Operation& operation, const DataRequest& request) {
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  const auto found = services->find(request.id.service);
  const Manifest* manifest = found != services->end()
                                 ? &found->second
                                 : operation.inventory().findService(request.id.service);
  const ContainerSettings* container =
      manifest != nullptr && manifest->container ? &*manifest->container : nullptr;
  if (request.volume.empty() ||
      (container != nullptr && container->volumes.contains(request.volume)))
    return container;
  return fail(Code::kUsage, "{} has no volume \"{}\"; see `volumes` in its manifest",
              request.id.service, request.volume);
}

// The layout that an archive must have for the service's volumes. Nullopt if it has no image.
Result<std::optional<VolumeLayout>> layoutOf(Operation& operation, const DataRequest& request) {
  CCTL_TRY(const ContainerSettings* container, containerOf(operation, request));
  if (container == nullptr) return std::nullopt;
  if (container->volumes.empty())
    return fail(Code::kUsage,
                "{} has no `volumes`, so it would not see the imported files; restore its `mounts` "
                "on the host",
                request.id.service);
  VolumeLayout layout{.volumes = {}, .only = request.volume};
  for (const auto& [name, inside] : container->volumes) layout.volumes.insert(name);
  return layout;
}

Result<Planned> planPauseOf(Operation& operation, const Placed& where) {
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  Intent intent{
      Action::kPause, plainSetting(operation, *services, where.instance.service), {where}};
  intent.hosts = {where.host};
  CCTL_TRY(Planned planned, planIntent(operation, std::move(intent)));
  CCTL_CHECK(checkDataUnused(planned.snapshot.generations(), where));
  return planned;
}

Result<void> whilePaused(Operation& operation, Lease& lease, const Placed& where,
                         const std::function<Result<void>()>& work, DataOutcome& outcome) {
  CCTL_TRY(const Planned planned, planPauseOf(operation, where));
  outcome.stops = !planned.plan.empty();
  const Execution run(operation, lease, planned.intent);
  Progress progress = execute(run, planned.plan);
  Result<void> done = progress.error   ? fail(*progress.error)
                      : progress.spent ? fail(*progress.spent)
                                       : work();
  if (lease.regain())
    executeUndo(run, planUndo(progress, 0), progress);
  else
    progress.results.undo_errors.push_back(lease.lost());
  if (progress.results.undo_errors.empty()) return done;
  const std::string down = fmt::format("{} was not started again: {}", where.instance,
                                       progress.results.undo_errors.front().message);
  if (!done) return fail(Code::kPartial, "{}\n{}", done.error().message, down);
  outcome.error = {Code::kPartial, down};
  return {};
}

Result<Placed> findData(Operation& operation, const InstanceId& id, bool imports) {
  CCTL_TRY(const HostName host, hostOfData(operation, id, imports));
  CCTL_CHECK(operation.inventory().host(host.str()));
  operation.fleet.begin({host}, Need::kPlaced);
  CCTL_CHECK(requireHosts(operation, {host}));
  return Placed{id, host};
}

// Refuses to export data that is absent, because the empty archive would look like a backup.
Result<void> checkExport(Operation& operation, const Placed& where) {
  const InstanceId& id = where.instance;
  CCTL_TRY(const auto found, inspectData(operation, where.host, {operation.ref(id), true}));
  if (!found.storage.absent.empty())
    return fail(Code::kRefused, "{} was not exported, because its data on {} is absent: {}", id,
                where.host, found.storage.absent);
  if (!found.outside_links.empty())
    operation.warnOnce(
        id.text(),
        fmt::format("the archive omits what links lead to outside the data directory: {}",
                    fmt::join(found.outside_links, ", ")));
  return {};
}

// After an import, starts an instance whose host has no generation of it, as after a reinstall. For
// an instance that is not deployed, it records the host, so that the deploy finds the data.
Result<void> startIfMissing(Operation& operation, Lease& lease, const Placed& where) {
  const InstanceId& id = where.instance;
  CCTL_TRY(const Snapshot snapshot, observeService(operation, id.service, std::vector{where.host}));
  if (!snapshot.desired.placement.contains(id.index))
    return recordDataOwners(operation.registers, {where}, operation.runtime().wall());
  if (snapshot.current(where.host, id.index) != nullptr || isStopped(snapshot.desired, id.index) ||
      snapshot.desired.spec_digest.empty())
    return {};
  CCTL_TRY(const PlanOutcome started, startRenewed(operation, lease, snapshot.desired, {where}));
  if (started.error) return fail(*started.error);
  return {};
}

// Why --if-new imports nothing; empty if the instance has no data yet. An import is all or nothing,
// so existing files are never the remains of one.
Result<std::string> whyNotNew(Operation& operation, const DataRequest& request,
                              const Placed& where) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, request.id.service));
  if (!desired.spec_digest.empty() && desired.placement.contains(request.id.index))
    return "the instance is deployed";
  CCTL_TRY(const ContainerSettings* container, containerOf(operation, request));
  protocol::StorageUse use{.stateful = true};
  if (container != nullptr) use.volumes = container->volumes;
  if (!request.volume.empty()) use.volumes = {{request.volume, use.volumes.at(request.volume)}};
  CCTL_TRY(const auto found,
           inspectData(operation, where.host, {.instance = operation.ref(request.id), .use = use}));
  return found.storage.filled.empty() ? "" : "it has files";
}

enum class Direction { kExport, kImport };

Result<void> transferLocked(Operation& operation, const DataRequest& request, Direction direction,
                            const Transfer& transfer, DataOutcome& outcome) {
  const bool imports = direction == Direction::kImport;
  const std::string action = imports ? "import" : "export";
  CCTL_TRY(const Placed seen, findData(operation, request.id, imports));
  CCTL_TRY(const Planned planned, planPauseOf(operation, seen));
  outcome.host = seen.host;
  outcome.stops = !planned.plan.empty();
  if (request.if_new) {
    CCTL_TRY(outcome.skipped, whyNotNew(operation, request, seen));
    if (!outcome.skipped.empty()) return {};
  }
  if (request.dry_run) return checkUnlocked(operation, {request.id.service}, request.lock_wait);
  if (request.confirm) CCTL_CHECK(request.confirm(seen.host, outcome.stops));
  // Wait for running jobs first, while the instance still serves and no lock is held.
  if (!imports) CCTL_CHECK(awaitRunsOnData(operation, seen));
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    Lease& lease = change.lease(request.id.service);
    CCTL_CHECK(recoverBeforeAction(operation, change, ServiceName(lease.service())));
    CCTL_TRY(const Placed where, findData(operation, request.id, imports));
    outcome.host = where.host;
    if (!imports) CCTL_CHECK(checkExport(operation, where));
    if (request.if_new) {
      CCTL_TRY(outcome.skipped, whyNotNew(operation, request, where));
      if (!outcome.skipped.empty()) return ChangeEnd();
    }
    CCTL_TRY(const DataChange data, lockGuests(operation, {where}, action, request.lock_wait));
    CCTL_TRY(const auto host, operation.fleet.connectAgain(where.host, operation.cancel));
    const Pause pause = [&](const std::function<Result<void>()>& paused) -> Result<void> {
      const auto change_owner = [&]() -> Result<void> {
        CCTL_CHECK(whilePaused(operation, lease, where, paused, outcome));
        if (const Result<void> started =
                imports ? startIfMissing(operation, lease, where) : Result<void>();
            !started)
          outcome.error = {Code::kPartial, fmt::format("{} was not started: {}", request.id,
                                                       started.error().message)};
        return {};
      };
      CCTL_TRY(const std::optional<Error> guests_down, changeData(operation, data, change_owner));
      if (guests_down) outcome.error = withGuestsDown(outcome.error, *guests_down);
      return {};
    };
    CCTL_CHECK(transfer(Effects(operation, lease), *host, pause));
    return ChangeEnd::of(outcome.error);
  };
  CCTL_TRY(
      outcome.propagation,
      runChange(operation,
                {action, {request.id.service}, request.lock_wait, "", false, {seen.host}}, work));
  return {};
}

Result<void> readArchive(Operation& operation, HostConnection& host,
                         const protocol::DataReadRequest& read, int fd, DataOutcome& outcome) {
  operation.reached("export data");
  CCTL_TRY(const auto tar, release::TarWriter::open(fd));
  DataToTar converter(*tar);
  const auto on_frame = [&](const protocol::Frame& frame, ShimClient::Upload&) {
    return frame.kind == protocol::FrameKind::kData ? converter.feed(frame.payload)
                                                    : Result<void>();
  };
  CCTL_TRY(outcome.summary,
           host.shim->call<protocol::DataSummary>(read, Deadline::in(kCopySilence),
                                                  operation.cancel, on_frame, kCopySilence));
  return converter.finish();
}

Result<protocol::DataSummary> stageArchive(const Effects& effects, HostConnection& host,
                                           const DataRequest& request,
                                           const std::optional<VolumeLayout>& layout) {
  Operation& operation = effects.operation();
  operation.events.step(request.id.text(), fmt::format("sending the archive to {}", host.name));
  std::optional<Result<void>> sent;
  const auto on_item = [&](const protocol::Frame&, ShimClient::Upload& upload) -> Result<void> {
    if (sent) return {};  // a heartbeat
    sent = release::ArchiveReader::openStream(request.fd).and_then([&](const auto& tar) {
      return convertTarToData(
          *tar, [&](std::string_view bytes) { return upload.data(bytes); }, layout);
    });
    return sent->and_then([&] { return upload.end(); });
  };
  auto staged = host.shim->call<protocol::DataSummary>(
      protocol::DataWriteRequest{.instance = operation.ref(request.id),
                                 .caller = effects.caller(),
                                 .imports = true,
                                 .volume = request.volume,
                                 .has_volumes = layout.has_value()},
      Deadline::never(), operation.cancel, on_item, kCopySilence);
  if (sent && !*sent && sent->error().code == Code::kBadInput)
    return fail(sent->error().context("nothing was changed: the archive cannot be used"));
  if (!staged) return fail(staged.error().context("nothing was changed"));
  return staged;
}

}  // namespace

Result<DataOutcome> exportData(Operation& operation, const DataRequest& request) {
  connectForChange(operation, {request.id.service}, Need::kStarted);
  if (const ContainerSettings* container = containerOf(operation, request).value_or(nullptr))
    for (const std::string& path : writtenMounts(container->mounts))
      operation.warnOnce(request.id.text(), "the archive omits its mount " + path);
  DataOutcome outcome;
  const protocol::InstanceRef ref = operation.ref(request.id);
  const auto transfer = [&](const Effects& effects, HostConnection& host, const Pause& pause) {
    return pause([&] {
      return readArchive(operation, host, {.instance = ref, .caller = effects.caller()}, request.fd,
                         outcome);
    });
  };
  CCTL_TRY(const Placed where, findData(operation, request.id, false));
  CCTL_TRY(const auto disk, inspectData(operation, where.host, {ref}));
  if (disk.is_read_only) {
    // A stop would write to that disk, and the instance could not start again.
    operation.events.warning(request.id.text(),
                             "is not stopped, because its disk is read-only; the archive has its "
                             "files as after a crash");
  } else if (request.live) {
    operation.events.warning(request.id.text(),
                             "is not stopped, so the archive may be inconsistent: files are read "
                             "one after the other while they change");
  } else if (!disk.unwritable.empty()) {
    return fail(Code::kRefused,
                "{0} was not exported, because its disk on {1} could not record a pause: {2}; "
                "export it with --live, which writes nothing",
                request.id, where.host, disk.unwritable);
  } else {
    CCTL_CHECK(transferLocked(operation, request, Direction::kExport, transfer, outcome));
    return outcome;
  }
  outcome.host = where.host;
  CCTL_CHECK(checkExport(operation, where));
  if (request.dry_run) return outcome;
  CCTL_TRY(const auto host, operation.fleet.connectAgain(where.host, operation.cancel));
  CCTL_CHECK(readArchive(operation, *host, {ref, operation.caller(0), true}, request.fd, outcome));
  return outcome;
}

// The archive is unpacked and verified beside the data before the instance stops. If the data
// directory is a mount point, it must be unpacked inside it, so the instance stops first.
Result<DataOutcome> importData(Operation& operation, const DataRequest& request) {
  connectForChange(operation, {request.id.service}, Need::kPlaced);
  CCTL_TRY(const auto layout, layoutOf(operation, request));
  DataOutcome outcome;
  const auto transfer = [&](const Effects& effects, HostConnection& host,
                            const Pause& pause) -> Result<void> {
    CCTL_TRY(const protocol::DataInfo found,
             inspectData(operation, host.name,
                         {.instance = operation.ref(request.id), .volume = request.volume}));
    const auto stage = [&]() -> Result<void> {
      CCTL_TRY(outcome.summary, stageArchive(effects, host, request, layout));
      return {};
    };
    if (!found.in_place) CCTL_CHECK(stage());
    return pause([&]() -> Result<void> {
      if (found.in_place) CCTL_CHECK(stage());
      CCTL_TRY(outcome.set_aside,
               installData(effects, host, request.id, outcome.summary, request.volume));
      return {};
    });
  };
  CCTL_CHECK(transferLocked(operation, request, Direction::kImport, transfer, outcome));
  return outcome;
}

}  // namespace cctl::ops
