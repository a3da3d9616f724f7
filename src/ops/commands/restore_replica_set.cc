#include "ops/commands/restore_replica_set.h"

#include "model/core/primary.h"
#include "ops/backup/backup_origin.h"
#include "ops/backup/backups.h"
#include "ops/change/finish.h"
#include "ops/commands/restore_checks.h"
#include "ops/commands/restore_source.h"
#include "ops/plan/desired_edits.h"
#include "ops/rendering/render_context.h"
#include "ops/serving_checks/replica_set.h"

namespace cctl::ops {
namespace {

Result<void> checkReplicaSetRequest(const RestoreDataRequest& request) {
  if (request.id.index != kWholeReplicaSet || request.to)
    return fail(Code::kUsage,
                "a lost member of {0} needs no restore: its replacement copies the data of the "
                "primary; 'clusterctl data restore {0}' takes all members back to a snapshot",
                request.id.service);
  if (request.with_version)
    return fail(Code::kUsage, "--with-version does not apply to a service with `primary`");
  return {};
}

// The role and the repository may have changed since the question.
Result<protocol::LoadRequest> prepareLoad(Operation& operation, RestoreDataRequest request,
                                          const RunSetting& setting, const Placed& primary,
                                          const BackupSnapshot& chosen) {
  const ServiceName service = request.id.service;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  if (request.only_if_lost && !desired.awaits_restore)
    return fail(Code::kRefused, "{} was not restored: it has its data by now", service);
  request.snapshot = chosen.id;
  CCTL_TRY(const FoundSource found, findRestoreSource(operation, setting, primary, request));
  if (found.source.epoch == 0 && !desired.awaits_restore)
    return fail(Code::kRefused,
                "{} was not restored: its present data would have to be saved in the repository "
                "that --from only reads; give this cluster another name",
                service);
  CCTL_TRY(std::string origin, claimBackupOrigin(operation));
  return protocol::LoadRequest{.instance = operation.ref(primary.instance),
                               .caller = {},
                               .snapshot = chosen,
                               .epoch = found.source.epoch,
                               .saves_first = !desired.awaits_restore,
                               .origin = std::move(origin),
                               .source = found.source.repository};
}

std::optional<Error> errorOfLoad(const Placed& primary, const Result<protocol::LoadReply>& reply) {
  const ServiceName& service = primary.instance.service;
  if (!reply && (reply.error().code == Code::kFailed || reply.error().code == Code::kRefused))
    return Error{Code::kRolledBack, reply.error().message + "\nits data is as it was"};
  if (!reply)
    return Error{
        Code::kPartial,
        fmt::format("{0}\n{1} may go on with the restore; 'clusterctl events {2}' shows its "
                    "end, and 'clusterctl data list {2}' the snapshot of the previous data",
                    reply.error().message, primary.host, service)};
  if (reply->failure.empty()) return std::nullopt;
  if (reply->is_untouched)
    return Error{Code::kRolledBack, reply->failure + "\n`load` has changed nothing"};
  if (reply->is_undone)
    return Error{Code::kRolledBack,
                 reply->failure +
                     "\nthe data from before the restore was loaded back; what clients "
                     "have written since is not part of it"};
  std::string text = reply->failure + "\nthe data may be half loaded; repeat the restore";
  if (!reply->saved.empty())
    text += fmt::format(", or go back with 'clusterctl data restore {} --snapshot {}'", service,
                        reply->saved);
  return Error{Code::kPartial, text};
}

Result<ChangeEnd> loadUnderLock(Operation& operation, Lease& lease,
                                const RestoreDataRequest& request, const RunSetting& setting,
                                RestoreOutcome& outcome) {
  const ServiceName& service = request.id.service;
  CCTL_TRY(const ReplicaSetMember primary, awaitPrimary(operation, service));
  outcome.choice.move = {request.id, primary.where.host, primary.where.host};
  CCTL_TRY(auto load,
           prepareLoad(operation, request, setting, primary.where, outcome.choice.snapshot));
  load.caller = Effects(operation, lease).caller();
  const Result<protocol::LoadReply> reply = loadOnHost(operation, primary.where, load);
  if (reply) outcome.previous = reply->saved;
  outcome.error = errorOfLoad(primary.where, reply);
  if (outcome.error || load.saves_first) return ChangeEnd::of(outcome.error);
  const auto published =
      recordEdit(operation, service, recordAwaitsRestore(false)).and_then([&](const Desired& now) {
        return recordAndPublish(operation, lease, hostsOf(placementOf(service, now)));
      });
  if (!published)
    outcome.error = {Code::kPartial,
                     "it was loaded, but not published: " + published.error().message};
  return ChangeEnd::of(outcome.error);
}

}  // namespace

Result<RestoreOutcome> restoreReplicaSet(Operation& operation, const RestoreDataRequest& request,
                                         const RunSetting& deployed) {
  const ServiceName& service = request.id.service;
  CCTL_CHECK(checkReplicaSetRequest(request));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  CCTL_TRY(const ReplicaSetMember primary, awaitPrimary(operation, service));
  RestoreOutcome outcome;
  outcome.choice.move = {request.id, primary.where.host, primary.where.host};
  outcome.is_needless = request.only_if_lost && !desired.awaits_restore;
  if (outcome.is_needless && primary.status->backup && primary.status->backup->lineage.epoch == 0)
    return fail(Code::kRefused,
                "{} was not restored: its data may not be that of its snapshots, but clients "
                "may have written to it; to replace it, leave --if-lost out",
                service);
  if (outcome.is_needless) return outcome;
  CCTL_TRY(const RunSetting setting, withDeployedContext(operation, deployed, {primary.where}));
  CCTL_TRY(const FoundSource found, findRestoreSource(operation, setting, primary.where, request));
  outcome.choice.snapshot = found.source.snapshot;
  CCTL_CHECK(prepareRestoreOnHost(operation, primary.where, found.preparation));
  if (request.dry_run) return outcome;
  if (request.confirm) CCTL_CHECK(request.confirm(outcome.choice));
  const Timer timer(operation.runtime());
  const auto work = [&](Change& change) {
    change.dropSnapshot();
    return loadUnderLock(operation, change.lease(service), request, setting, outcome);
  };
  CCTL_TRY(outcome.propagation,
           runChange(operation, {kRestoreAction, {service}, request.lock_wait, ""}, work));
  outcome.took = timer.elapsed();
  if (!outcome.error) noteUndoneMigrations(operation, request, outcome.choice.snapshot.time);
  return outcome;
}

}  // namespace cctl::ops
