#include "ops/backup/backups.h"

#include "base/text.h"
#include "model/render/repository.h"
#include "ops/advice/refusals.h"
#include "ops/backup/backup_origin.h"
#include "ops/core/probe.h"
#include "ops/data/data_copy.h"
#include "ops/plan/ownership.h"
#include "ops/serving_checks/replica_set.h"

namespace cctl::ops {
namespace {

// Sends a long request to a shim, and reports its stages and its progress.
template <typename Reply, typename Request>
Result<Reply> callWithProgress(Operation& operation, const Placed& where, const Request& request) {
  constexpr Millis kReportEvery{5'000};
  CCTL_TRY(const HostConnection* host, operation.fleet.await(where.host));
  if (host->bare || host->asleep)  // only in a dry run
    return fail(Code::kRefused, "no shim runs on {0}; 'clusterctl bootstrap {0}' starts one",
                where.host);
  protocol::BackupProgress reported;
  WallTime reported_at{};
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    CCTL_TRY(const auto progress, protocol::decodeReply<protocol::BackupProgress>(frame.payload));
    const WallTime now = operation.runtime().wall();
    const bool is_new = progress.stage != reported.stage;
    if (progress.stage.empty() ||
        (!is_new && (progress.bytes == reported.bytes || now < reported_at + kReportEvery)))
      return {};
    operation.events.step(
        where.instance.text(),
        is_new ? progress.stage : progress.stage + ": " + humanSize(progress.bytes));
    reported = progress;
    reported_at = now;
    return {};
  };
  CCTL_TRY(Reply reply, host->shim->call<Reply>(request, Deadline::in(kCopySilence),
                                                operation.cancel, on_item, kCopySilence));
  if constexpr (requires { reply.notes; })
    for (const std::string& note : reply.notes)
      operation.events.warning(where.instance.text(), note);
  return reply;
}

// Whether a new instance would start empty. Stray files, such as those of a failed start, do not
// count as data. checkDataPresent() handles a deployed instance that has lost its data.
Result<bool> wouldStartWithoutData(Operation& operation, const Planned& planned,
                                   const Placed& where) {
  const Snapshot& snapshot = planned.snapshot;
  const InstanceId& id = where.instance;
  if (snapshot.current(where.host, id.index) != nullptr || planned.intent.handovers.contains(id))
    return false;
  CCTL_TRY(const HostConnection* host, operation.fleet.await(where.host));
  if (host->bare || host->asleep) return false;  // only in a dry run
  CCTL_TRY(const protocol::DataInfo found, inspectData(operation, where.host, {operation.ref(id)}));
  if (!found.storage.filled.empty()) return found.is_unknown && found.storage.absent.empty();
  if (snapshot.desired.spec_digest.empty() || !isPlacedOn(snapshot.desired, id.index, where.host))
    return true;
  CCTL_TRY(const DataOwners owners, readDataOwners(operation.registers, id.service));
  return whyDataIsAbsent(snapshot, owners, where, found).empty();
}

// The instances that need a first backup. In a replica set, that is only the primary, but a new
// standby must be able to reach the repository too.
Placement findFirstToBackUp(Operation& operation, const Planned& planned,
                            const PlanOutcome& outcome, std::vector<InstanceFailure>& open) {
  const Intent& intent = planned.intent;
  Placement running = intent.reachable();
  std::erase_if(running, [&](const Placed& one) {
    return outcome.failedAt(one) || (!outcome.results.started.contains(one.instance) &&
                                     std::ranges::count(planned.plan.kept, one.instance) == 0);
  });
  if (!intent.manifest().isReplicaSet() || running.empty()) return running;
  for (const Placed& one : running) {
    const protocol::InstanceStatus* before = planned.snapshot.current(one.host, one.instance.index);
    if (before != nullptr && before->backup &&
        !outcome.results.previous_configs.contains(one.instance))
      continue;
    if (const auto list = listSnapshots(operation, intent.setting, one); !list)
      operation.events.warning(one.instance.text(),
                               "as the primary, it could make no backup: " + list.error().message);
  }
  const Result<ReplicaSetMember> primary = awaitPrimary(operation, intent.service());
  if (primary) return {primary->where};
  open.push_back({running.front().instance, running.front().host,
                  "its backup was not tried: " + primary.error().message});
  return {};
}

}  // namespace

Result<protocol::SnapshotList> listSnapshots(Operation& operation, const RunSetting& setting,
                                             const Placed& where, const std::string& id) {
  CCTL_TRY(Repository repository,
           renderRepository(setting.manifest->backup->repository, setting.inventory->cluster,
                            repositoryOwner(*setting.manifest, where.instance),
                            setting.context->secrets));
  return listSnapshots(operation, where, {std::move(repository), id});
}

Result<protocol::SnapshotList> listSnapshots(Operation& operation, const Placed& where,
                                             const protocol::SnapshotsRequest& request) {
  auto list = callWithProgress<protocol::SnapshotList>(operation, where, request);
  if (list) return list;
  return fail(list.error().context(fmt::format("cannot read the backups of {}", where.instance)));
}

Result<protocol::BackupReply> backUpOnHost(Operation& operation, const Placed& where,
                                           protocol::BackupRequest request) {
  CCTL_TRY(request.origin, claimBackupOrigin(operation));
  CCTL_TRY(auto reply, callWithProgress<protocol::BackupReply>(operation, where, request));
  if (reply.created) operation.events.step(where.instance.text(), "its repository was created");
  if (!reply.unsaved.empty())
    operation.events.step(
        where.instance.text(),
        fmt::format("only the dump is saved, and a restore replaces these files with it: {}",
                    fmt::join(reply.unsaved, ", ")));
  if (reply.is_unclean)
    operation.noteUncleanStop(where, reply.warning);
  else if (!reply.warning.empty())
    operation.events.warning(where.instance.text(), reply.warning);
  if (!reply.gap.empty()) operation.events.warning(where.instance.text(), reply.gap);
  if (reply.on_same_disk)
    operation.events.warning(where.instance.text(),
                             "its repository is on the same disk as its data, and would be lost "
                             "with it; name one outside the cluster in `backups.repository`");
  return reply;
}

Result<protocol::RestoreReply> restoreOnHost(Operation& operation, const Placed& where,
                                             protocol::RestoreRequest request) {
  CCTL_TRY(request.origin, claimBackupOrigin(operation));
  return callWithProgress<protocol::RestoreReply>(operation, where, request);
}

Result<protocol::LoadReply> loadOnHost(Operation& operation, const Placed& where,
                                       const protocol::LoadRequest& request) {
  return callWithProgress<protocol::LoadReply>(operation, where, request);
}

Result<protocol::ProofReply> proveOnHost(Operation& operation, const Placed& where,
                                         const protocol::ProofRequest& request) {
  return callWithProgress<protocol::ProofReply>(operation, where, request);
}

Result<void> prepareRestoreOnHost(Operation& operation, const Placed& where,
                                  const protocol::PrepareRestoreRequest& request) {
  const auto reply = callWithProgress<protocol::PrepareRestoreReply>(operation, where, request);
  if (reply) return {};
  return fail(
      reply.error().context(fmt::format("{} was not restored, and is as it was", where.instance)));
}

std::string downAfterBackup(const InstanceId& id) {
  return fmt::format("was stopped for its backup, and is NOT ready again; see 'clusterctl logs {}'",
                     id);
}

Result<Placement> findAwaitingRestore(Operation& operation, const Planned& planned) {
  const Intent& intent = planned.intent;
  Placement awaiting;
  if (!intent.manifest().backup) return awaiting;
  const bool is_replica_set = intent.manifest().isReplicaSet();
  if (is_replica_set && intent.isMove()) return awaiting;
  const auto waive = [&](const Placement& instances) {
    for (const Placed& one : instances)
      operation.warnOnce(
          one.instance.text(),
          waivedBy("--without-data", "it starts without a restore, whatever its backups have"));
    return Placement();
  };
  if (is_replica_set && planned.snapshot.desired.awaits_restore)
    return intent.without_data ? waive(intent.instances) : intent.instances;
  Placement empty;
  for (const Placed& where : itemsOf<StartStep>(planned.plan)) {
    CCTL_TRY(const bool is_empty, wouldStartWithoutData(operation, planned, where));
    if (is_empty) empty.push_back(where);
  }
  // A new member copies the data from the others.
  if (is_replica_set &&
      (empty.size() < intent.reachable().size() || !planned.snapshot.published.empty()))
    return awaiting;
  if (intent.without_data) return waive(empty);
  for (const Placed& where : empty) {
    const Result<protocol::SnapshotList> list = listSnapshots(operation, intent.setting, where);
    if (!list && list.error().code != Code::kFailed) return fail(list.error());
    if (!list)
      return fail(
          Code::kRefused,
          "nothing was changed: {}\nthe instance has no data, and its repository may have some; "
          "repair that, or start it empty with --without-data",
          list.error().message);
    if (!std::ranges::all_of(list->snapshots, &BackupSnapshot::is_empty)) awaiting.push_back(where);
  }
  return awaiting;
}

std::vector<InstanceFailure> makeFirstBackups(Operation& operation, const Planned& planned,
                                              const PlanOutcome& outcome) {
  const Intent& intent = planned.intent;
  std::vector<InstanceFailure> open;
  if (!intent.manifest().backup || intent.canary_only || outcome.error) return open;
  for (const auto& [id, host] : intent.awaiting_restore)
    open.push_back(
        {id, host,
         fmt::format(
             "waits for its data: 'clusterctl data restore {0} --if-lost' brings back its last "
             "backup, and 'clusterctl start {0} --without-data' starts it with the directory as it "
             "is",
             intent.manifest().isReplicaSet() ? id.service.str() : id.text())});
  if (intent.manifest().isReplicaSet() && !open.empty()) return {open.front()};
  for (const Placed& where : findFirstToBackUp(operation, planned, outcome, open)) {
    const InstanceId& id = where.instance;
    const auto reply = backUpOnHost(
        operation, where,
        {.instance = operation.ref(id), .caller = operation.caller(0), .if_untried = true});
    if (reply && reply->made)
      operation.events.step(id.text(),
                            fmt::format("saved {} as snapshot {}", humanSize(reply->made->bytes),
                                        reply->made->snapshot));
    if (reply && reply->stays_down) open.push_back({id, where.host, downAfterBackup(id)});
    if (reply) continue;
    InstanceFailure failure = failureOf(id, where.host, reply.error());
    if (reply.error().code == Code::kUnreachable) {
      failure.problem =
          "its host became unreachable before its first backup there: " + failure.problem;
      open.push_back(std::move(failure));
      continue;
    }
    failure.problem = reply.error().code == Code::kCancelled
                          ? "its backup goes on without this command"
                          : "runs, but its backup failed: " + failure.problem;
    // In an emergency, a failed backup only warns, and does not change the exit code. `status`
    // still reports it.
    if (intent.isMove() || intent.isRollback() || intent.without_data)
      operation.events.warning(id.text(), failure.problem);
    else
      open.push_back(std::move(failure));
  }
  return open;
}

}  // namespace cctl::ops
