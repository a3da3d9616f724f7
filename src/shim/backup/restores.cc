#include "shim/backup/restores.h"

#include "base/digest.h"
#include "shim/backup/coverage.h"
#include "shim/backup/host_tools.h"
#include "shim/backup/load_check.h"
#include "shim/backup/replacement.h"
#include "shim/decide/backup_rules.h"
#include "shim/decide/reports.h"
#include "shim/host.h"
#include "shim/runs/in_progress.h"
#include "shim/storage/record.h"
#include "shim/supervise/guests.h"

namespace cctl::shim {
namespace {

using protocol::InstanceRef;

constexpr Millis kRestoreClientPoll{200};
constexpr Millis kUndoRetry{5'000};  // a disk may be late at a boot

Result<void> checkRestore(const std::string& root, const protocol::RestoreRequest& request,
                          const protocol::GenerationSpec& spec) {
  if (!spec.backup || !spec.backup->only_restores || !isSha256Hex(request.snapshot.id) ||
      (request.snapshot.is_dump && spec.backup->load.empty()) ||
      request.epoch < (request.source ? 0 : 1))
    return fail(Code::kBadInput, "generation {} cannot restore this snapshot", spec.generation);
  if (const auto runs = runsOnData(root, request.instance); !runs.empty())
    return fail(Code::kRefused, "{} uses the data", runs.front());
  return {};
}

std::vector<std::string> volumesToReplace(const BackupSnapshot& snapshot,
                                          const protocol::BackupSpec& backup) {
  if (snapshot.is_dump) return {backup.volume};
  return snapshot.volumes.empty() ? std::vector<std::string>{""} : snapshot.volumes;
}

Result<std::string> withoutPayload(const Result<void>& result) {
  CCTL_CHECK(result);
  return "";
}

}  // namespace

template <typename T>
auto Restores::then(Restore& restore, void (Restores::*next)(Restore&, const T&)) {
  return [this, next,
          weak = std::weak_ptr(restores_.at(restore.request.instance))](const Result<T>& result) {
    if (const auto live = weak.lock())
      result ? (this->*next)(*live, *result) : failWith(*live, result.error());
  };
}

void Restores::undoInterrupted() {
  for (const InstanceRef& ref : instancesOnDisk(host_.root)) {
    undo(ref, [](const auto&) {});
    removeStaleScratchDirs(host_, ref);
  }
}

void Restores::begin(const protocol::RestoreRequest& request, std::weak_ptr<void> client,
                     Supervisor::Done<protocol::RestoreReply> done) {
  const auto spec = supervisor_.generation({request.instance, request.generation});
  const Result<void> valid = spec.and_then(std::bind_front(checkRestore, host_.root, request));
  if (!valid) return done(fail(valid.error()));
  if (restores_.contains(request.instance) || isRestoreIncomplete(host_.root, request.instance))
    return done(fail(Code::kRefused, "another restore is in progress"));
  const auto restore = restores_[request.instance] =
      std::make_shared<Restore>(Restore{request, *spec, std::move(client), std::move(done)});
  watchClient(*restore);
  stop(request.instance, request.caller, then(*restore, &Restores::stopGuests));
}

// The handover mark keeps the shim from starting the instance by itself, also after a boot.
void Restores::stop(const InstanceRef& ref, const protocol::Caller& caller,
                    Supervisor::Done<protocol::StopReply> done) {
  supervisor_.stop({.instance = ref, .hold = false, .caller = caller, .in_handover = true},
                   std::move(done));
}

void Restores::watchClient(Restore& restore) {
  if (restore.client.expired())
    return failWith(restore, {Code::kCancelled, "its command has ended"});
  restore.client_check =
      host_.loop.after(kRestoreClientPoll, [this, &restore] { watchClient(restore); });
}

void Restores::stopGuests(Restore& restore, const protocol::StopReply& /*stopped*/) {
  restore.stage = "stopping the other users of its data";
  restore.guests_stopped = supervisor_.guests().hold(
      restore.request.instance, DataAccess::kReplaced, [this, &restore] { replace(restore); });
}

void Restores::replace(Restore& restore) {
  const protocol::RestoreRequest& request = restore.request;
  const protocol::BackupSpec& backup = *restore.spec.backup;
  const Result<void> begun = beginReplacement(
      host_.root, request, volumesToReplace(request.snapshot, backup), host_.loop.clock().wall());
  if (!begun) return failWith(restore, begun.error());
  host_.storage.forget(request.instance);
  restore.fetched = preparations_.take(request.instance, request.snapshot.id);
  restore.stage =
      request.snapshot.is_dump || restore.fetched ? "setting its data aside" : "fetching the files";
  const auto work = [&] {
    Restic restic(host_.root, request.source.value_or(backup.repository), Deadline::never(),
                  restore.counter);
    const FetchVolume fetch = [&](const std::string& volume,
                                  const std::string& target) -> Result<void> {
      if (restore.fetched && moveFetchedFiles(*restore.fetched, volume, target)) return {};
      restic.keepRoomIn(target);
      return restic.restoreFiles(request.snapshot.id, volume, target);
    };
    return withoutPayload(
        replaceContents(host_.root, request.instance, request.snapshot.is_dump ? nullptr : fetch));
  };
  restore.worker = std::make_unique<Worker>(host_.loop, work, then(restore, &Restores::startEmpty),
                                            Worker::Options());
}

void Restores::startEmpty(Restore& restore, const std::string& /*replaced*/) {
  const protocol::RestoreRequest& request = restore.request;
  if (!request.snapshot.is_dump) return complete(restore, {});
  restore.stage = "starting it without data and without clients";
  supervisor_.start({.instance = request.instance,
                     .generation = request.generation,
                     .caller = request.caller,
                     .in_handover = true},
                    then(restore, &Restores::load));
}

void Restores::load(Restore& restore, const protocol::StartReply& started) {
  if (started.state != protocol::InstanceState::kReady)
    return failWith(
        restore,
        {Code::kFailed, fmt::format("it did not start without data: {}; see 'clusterctl logs {}'",
                                    started.problem, instanceName(restore.request.instance))});
  restore.stage = "loading the dump";
  const protocol::BackupSpec& backup = *restore.spec.backup;
  const auto work = [&]() -> Result<std::string> {
    if (restore.spec.container) awaitOptionalPort(*restore.spec.container, started.pid);
    CCTL_TRY(const InsideCommand command,
             planInsideCommand(host_, restore.spec, backup.load, started.pid));
    const Restic restic(host_.root, restore.request.source.value_or(backup.repository),
                        Deadline::never(), restore.counter);
    CCTL_TRY(const InsideCommand dump,
             planInsideCommand(host_, restore.spec, backup.dump, started.pid));
    std::vector<std::string> warnings;
    const auto feed = [&]() -> Result<uint64_t> {
      CCTL_TRY(warnings, restic.loadDump(restore.request.snapshot.id, command));
      return restore.counter->load();
    };
    CCTL_TRY(LoadOutcome outcome, loadAndCheck(dump, savedDirOf(host_.root, restore.spec), feed));
    outcome.warnings = std::move(warnings);
    return encodeLoadOutcome(outcome);
  };
  restore.worker = std::make_unique<Worker>(host_.loop, work, then(restore, &Restores::stopLoaded),
                                            Worker::Options());
}

void Restores::stopLoaded(Restore& restore, const std::string& outcome) {
  restore.load_outcome = outcome;
  restore.stage = "stopping it after the load";
  stop(restore.request.instance, restore.request.caller, then(restore, &Restores::complete));
}

void Restores::complete(Restore& restore, const protocol::StopReply& stopped) {
  const protocol::RestoreRequest& request = restore.request;
  if (request.snapshot.is_dump && stopped.stopped == 0)
    return failWith(restore, {Code::kFailed, "the program ended during the load"});
  const WallTime now = host_.loop.clock().wall();
  const protocol::BackupRecord before = readStorageRecord(host_.root, request.instance).backup;
  protocol::BackupRecord record{.epoch = request.epoch,
                                .volume = restore.spec.backup->volume,
                                .repository = sha256Hex(restore.spec.backup->repository.url),
                                .was_empty = request.snapshot.is_empty,
                                .since = now,
                                .retry_at = now + kBackupResumesAfter,
                                .check = before.check,
                                .verify = before.verify};
  inheritOrigin(record, before, request.origin);
  const auto work = [&]() -> Result<std::string> {
    LoadOutcome outcome;
    if (request.snapshot.is_dump) {
      CCTL_TRY(outcome, decodeLoadOutcome(restore.load_outcome));
      const std::string dir = savedDirOf(host_.root, restore.spec) + "/.";
      if (const auto scope = scopeByLoad(restore.spec, dir, outcome, request.snapshot.time))
        CCTL_CHECK(supplementDump(host_.root, request.instance, *scope));
    }
    CCTL_TRY(protocol::RestoreReply reply,
             completeReplacement(host_.root, request.instance, record));
    reply.killed = stopped.killed;
    if (restore.fetched) std::ignore = restore.fetched->remove();
    if (request.snapshot.is_dump && !reply.set_aside.empty())
      reply.notes =
          notesOnUnloadedFiles(reply.set_aside.front(), savedDirOf(host_.root, restore.spec));
    reply.notes.append_range(outcome.warnings);
    return protocol::encodeReply(reply);
  };
  restore.worker = std::make_unique<Worker>(host_.loop, work, then(restore, &Restores::answer),
                                            Worker::Options());
}

void Restores::answer(Restore& restore, const std::string& reply) {
  const protocol::RestoreRequest& request = restore.request;
  const auto ended = restores_.extract(request.instance);
  host_.storage.follow(request.instance);
  host_.journal.append(eventAbout({request.instance}, protocol::EventKind::kOrder,
                                  "restore snapshot " + request.snapshot.shortId(),
                                  request.caller));
  restore.done(protocol::decodeReply<protocol::RestoreReply>(reply));
}

void Restores::failWith(Restore& restore, const Error& error) {
  const auto ended = restores_.extract(restore.request.instance);
  restore.worker.reset();
  undo(ended.key(), [done = restore.done, error](const Result<void>&) { done(fail(error)); });
}

void Restores::undo(const InstanceRef& ref, Undone done) {
  if (restores_.contains(ref))
    failWith(*restores_.at(ref), {Code::kFailed, "another command has ended the restore"});
  if (!isRestoreIncomplete(host_.root, ref)) return done({});
  undos_[ref].waiting.push_back(std::move(done));
  if (undos_[ref].waiting.size() > 1) return;
  stop(ref, {}, [this, ref](const Result<protocol::StopReply>& stopped) {
    if (!stopped && stopped.error().code != Code::kNotFound)
      return onUndone(ref, fail(stopped.error()));
    host_.storage.forget(ref);
    undos_[ref].worker.emplace(
        host_.loop, [&] { return withoutPayload(undoReplacement(host_.root, ref)); },
        [this, ref](const Result<std::string>& undone) {
          onUndone(ref, undone.transform([](const auto&) {}));
        },
        Worker::Options());
  });
}

void Restores::onUndone(const InstanceRef& ref, const Result<void>& result) {
  const auto ended = undos_.extract(ref);
  if (result) {
    host_.storage.follow(ref);
    host_.journal.append(eventAbout({ref}, protocol::EventKind::kOrder,
                                    "undo a restore; the previous data is back"));
  } else {
    undos_[ref].retry =
        host_.loop.after(kUndoRetry, [this, ref] { undo(ref, [](const auto&) {}); });
  }
  for (const Undone& done : ended.mapped().waiting)
    done(result ? result
                : fail(result.error().context("cannot bring back the data from before a restore")));
}

protocol::BackupProgress Restores::progress(const InstanceRef& ref) const {
  const auto found = restores_.find(ref);
  if (found == restores_.end()) return {"bringing the previous data back"};
  return {found->second->stage, *found->second->counter};
}

}  // namespace cctl::shim
