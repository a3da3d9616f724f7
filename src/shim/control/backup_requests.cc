#include "shim/control/backup_requests.h"

#include "base/digest.h"
#include "model/core/names.h"
#include "shim/backup/replacement.h"
#include "shim/backup/restic.h"
#include "shim/control/heartbeat.h"
#include "shim/decide/backup_rules.h"
#include "shim/host.h"
#include "shim/supervise/backups.h"

namespace cctl::shim {
namespace {

class ProgressStream final : public Request {
 public:
  ProgressStream(EventLoop& loop, const Responder& responder,
                 std::function<protocol::BackupProgress()> read)
      : loop_(loop), responder_(responder), read_(std::move(read)) {
    schedule();
  }

  // It then ends when the client leaves.
  void own(std::unique_ptr<Worker> worker) { worker_ = std::move(worker); }

 private:
  void schedule() {
    timer_ = loop_.after(Millis(500), [this] {
      schedule();
      if (!responder_.congested()) responder_.item(protocol::encodeReply(read_()));
    });
  }

  EventLoop& loop_;
  const Responder responder_;
  const std::function<protocol::BackupProgress()> read_;
  Timer timer_;
  std::unique_ptr<Worker> worker_;
};

Result<void> admitRestoreCaller(const Parts& parts, const protocol::InstanceRef& ref,
                                const protocol::Caller& caller) {
  CCTL_CHECK(parseInstanceId(instanceName(ref)));
  if (caller.token == 0)
    return fail(Code::kRefused, "only a command with the lock of {} can begin or end a restore",
                ref.service);
  return parts.supervisor.fence(ref.service, caller);
}

KeptRequest onBackup(const Parts& parts, const protocol::BackupRequest& request,
                     const Responder& responder) {
  Backups& backups = parts.supervisor.backups();
  backups.request(request, answer<protocol::BackupReply>(responder));
  return std::make_shared<ProgressStream>(
      parts.host.loop, responder, std::bind_front(&Backups::progress, &backups, request.instance));
}

KeptRequest onLoad(const Parts& parts, const protocol::LoadRequest& request,
                   const Responder& responder) {
  if (!isSha256Hex(request.snapshot.id) || request.epoch < (request.saves_first ? 1 : 0))
    return reject(responder, {Code::kBadInput, "the snapshot or the epoch is invalid"});
  if (auto may = admitRestoreCaller(parts, request.instance, request.caller); !may)
    return reject(responder, may.error());
  Backups& backups = parts.supervisor.backups();
  backups.load(request, answer<protocol::LoadReply>(responder));
  return std::make_shared<ProgressStream>(
      parts.host.loop, responder, std::bind_front(&Backups::progress, &backups, request.instance));
}

KeptRequest onLineage(const Parts& parts, const protocol::LineageRequest& request,
                      const Responder& responder) {
  answer<protocol::Empty>(responder)(parts.supervisor.backups().setLineage(request));
  return {};
}

KeptRequest onProof(const Parts& parts, const protocol::ProofRequest& request,
                    const Responder& responder) {
  Backups& backups = parts.supervisor.backups();
  backups.prove(request, answer<protocol::ProofReply>(responder));
  return std::make_shared<ProgressStream>(
      parts.host.loop, responder,
      std::bind_front(&Backups::proofProgress, &backups, request.instance));
}

KeptRequest onPrepareRestore(const Parts& parts, Restores& restores,
                             const protocol::PrepareRestoreRequest& request,
                             const Responder& responder) {
  const std::string& id = request.snapshot.id;
  if (!parseInstanceId(instanceName(request.instance)) ||
      ((request.fetches || !id.empty()) && !isSha256Hex(id)))
    return reject(responder, {Code::kBadInput, "the instance or the snapshot is invalid"});
  const ByteCounter counter = makeSharedNumber();
  auto stream = std::make_shared<ProgressStream>(
      parts.host.loop, responder, [counter, fetches = request.fetches] {
        return protocol::BackupProgress{fetches ? "fetching the files" : "", *counter};
      });
  stream->own(restores.preparations().begin(request, counter, [responder](const auto& reply) {
    reply ? responder.reply(*reply) : responder.error(reply.error());
  }));
  return stream;
}

KeptRequest onSnapshots(const Parts& parts, Workers& workers,
                        const protocol::SnapshotsRequest& request, const Responder& responder) {
  const auto work = [&]() -> Result<std::string> {
    const auto all =
        Restic(parts.host.root, request.repository, Deadline::in(Restic::kAnswerTimeout))
            .list(request.id);
    if (!all && all.error().code != Code::kNotFound)
      return fail(Code::kFailed, "{}", all.error().message);
    return protocol::encodeReply(restorableSnapshots(all.value_or(BackupSnapshots()), request.id));
  };
  workers.begin(work,
                [responder](const auto& reply) {
                  reply ? responder.reply(*reply) : responder.error(reply.error());
                },
                {});
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

KeptRequest onRestore(const Parts& parts, Restores& restores,
                      const protocol::RestoreRequest& request, const Responder& responder) {
  if (auto may = admitRestoreCaller(parts, request.instance, request.caller); !may)
    return reject(responder, may.error());
  auto stream = std::make_shared<ProgressStream>(
      parts.host.loop, responder,
      std::bind_front(&Restores::progress, &restores, request.instance));
  restores.undo(request.instance,
                [=, &restores, client = std::weak_ptr(stream)](const Result<void>& undone) {
                  if (!undone) return responder.error(undone.error());
                  if (!client.expired())
                    restores.begin(request, client, answer<protocol::RestoreReply>(responder));
                });
  return stream;
}

// The restore may complete while it is being ended, so it takes two steps.
KeptRequest onRevertRestore(const Parts& parts, Restores& restores,
                            const protocol::RevertRestoreRequest& request,
                            const Responder& responder) {
  if (auto may = admitRestoreCaller(parts, request.instance, request.caller); !may)
    return reject(responder, may.error());
  const auto reply = [responder](const Result<void>& undone) {
    answer<protocol::Empty>(responder)(undone.transform([] { return protocol::Empty(); }));
  };
  restores.undo(request.instance, [=, &restores, root = parts.host.root](Result<void> result) {
    if (result) result = reopenReplacement(root, request.instance, request.caller.token);
    result ? restores.undo(request.instance, reply) : reply(result);
  });
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

}  // namespace

void addBackupRequests(Router& router, const Parts& parts, Restores& restores, Workers& workers) {
  router.add(parts, onBackup);
  router.add(parts, onProof);
  router.add(parts, onLoad);
  router.add(parts, onLineage);
  router.add<protocol::PrepareRestoreRequest>(
      std::bind_front(onPrepareRestore, std::cref(parts), std::ref(restores)));
  router.add<protocol::SnapshotsRequest>(
      std::bind_front(onSnapshots, std::cref(parts), std::ref(workers)));
  router.add<protocol::RestoreRequest>(
      std::bind_front(onRestore, std::cref(parts), std::ref(restores)));
  router.add<protocol::RevertRestoreRequest>(
      std::bind_front(onRevertRestore, std::cref(parts), std::ref(restores)));
}

KeptRequest afterRestore(const Parts& parts, Restores& restores, const protocol::InstanceRef& ref,
                         const protocol::Caller& caller, const Responder& responder,
                         const std::function<KeptRequest()>& handle) {
  if (!isRestoreIncomplete(parts.host.root, ref)) return handle();
  if (auto may = admitRestoreCaller(parts, ref, caller); !may)
    return reject(responder, may.error());
  restores.undo(ref, [=](const Result<void>& undone) {
    undone ? handle() : reject(responder, undone.error());
  });
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

}  // namespace cctl::shim
