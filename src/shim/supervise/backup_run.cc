#include "shim/supervise/backup_run.h"

#include <csignal>

#include "base/digest.h"
#include "shim/decide/backup_rules.h"
#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"
#include "shim/supervise/service_commands.h"

namespace cctl::shim {
namespace {

using StepKind = BackupStep::Kind;

// A step ends itself at its timeout, with restic's last words, unless it hangs on a disk.
constexpr Millis kBackupStepSlack{2'000};

Error backupMeetsCommand() {
  return {Code::kCancelled,
          "a hook or a `run` command may be writing its files; try again once that has ended"};
}

Error backupInterrupted() {
  return {Code::kCancelled,
          "the instance was stopped or changed during the backup, or is being replaced"};
}

}  // namespace

BackupRun::BackupRun(const Platform& platform, Generations& generations, Guests& guests,
                     Order order, std::function<void()> on_change)
    : platform_(platform),
      generations_(generations),
      guests_(guests),
      order_(std::move(order)),
      on_change_(std::move(on_change)),
      spec_(generations.find(order_.id)->spec()),
      process_(*generations.find(order_.id)->record().process),
      began_(platform.loop.now()) {
  fresh_.time = platform.loop.clock().wall();
  fresh_.origin = order_.record.origin;
  fresh_.former_origin = order_.record.former_origin;
  fresh_.version = spec_.version;
  fresh_.is_complete = fresh_.is_dump = !settings().dump.empty();
  if (spec_.container && !fresh_.is_dump)
    for (const auto& [name, inside] : spec_.container->volumes) fresh_.volumes.push_back(name);
  run("reading the repository", {StepKind::kSurvey}, &BackupRun::onSurveyed);
}

void BackupRun::run(const char* stage, BackupStep step, Next next) {
  stage_ = stage;
  const bool is_down = pause_ == Pause::kDown;
  step.timeout =
      is_down ? settings().max_stop
              : std::chrono::ceil<Millis>(began_ + settings().timeout - platform_.loop.now());
  step.snapshot = fresh_;
  step.is_second_pass = is_down;
  step.rereads = order_.request.rereads && !is_down;
  step.main_pid = process_.pid;
  const auto done = [this, next, is_down](Result<BackupFindings> found) {
    limit_.reset();
    task_.reset();
    if (isDisturbed()) return failWith(backupInterrupted());
    if (!found && found.error().code == Code::kTimeout && is_down)
      found.error().message += "; `backup.max_stop` allows no longer stop";
    found ? (this->*next)(*found) : failWith(found.error());
  };
  task_ = platform_.backup_tools.start(spec_, step, done);
  limit_ = platform_.loop.after(std::max(step.timeout, Millis(0)) + kBackupStepSlack,
                                [done] { done(fail(Code::kTimeout, "the backup timed out")); });
}

void BackupRun::onSurveyed(const BackupFindings& found) {
  snapshots_ = found.snapshots;
  fresh_.is_empty = found.is_empty && !fresh_.is_dump;
  const Result<int> epoch = epochForBackup(
      {.record = order_.record,
       .request = order_.request,
       .is_scheduled = order_.is_scheduled,
       .repository_exists = found.repository_exists,
       .repository_was_used = order_.record.repository == sha256Hex(settings().repository.url),
       .snapshots = snapshots_,
       .is_empty = fresh_.is_empty,
       .empty_volumes = found.empty_volumes,
       .is_of_replica_set = !spec_.primary_probe.empty()});
  if (!epoch) return failWith(epoch.error());
  fresh_.epoch = *epoch;
  filled_ = found.filled_volumes;
  if (order_.request.force) emptied_ = emptiedVolumes(order_.record, found.empty_volumes);
  if (const Result<void> can = checkCanStopAll(); !can) return failWith(can.error());
  if (found.repository_exists) return describeData({});
  reply_.created = true;
  run("creating the repository", {StepKind::kCreate}, &BackupRun::describeData);
}

void BackupRun::describeData(const BackupFindings& /*found*/) {
  run("examining its data", {StepKind::kDescribe}, &BackupRun::save);
}

// The record must never be behind the repository. On a full disk, the serial is used again.
Result<void> BackupRun::recordLineage() {
  fresh_.serial = std::max(order_.record.serial,
                           lastSerial(ownSnapshots(snapshots_, order_.record), fresh_.epoch));
  bool was_replaced = false;
  const Result<void> written =
      platform_.backup_tools.edit(order_.id.ref, [&](protocol::BackupRecord& record) {
        was_replaced = record.epoch != order_.record.epoch;
        if (was_replaced) return;
        if (record.epoch == 0) record.last.reset();  // it was of other data
        record.epoch = fresh_.epoch;
        record.filled = filled_;
        record.may_be_empty.append_range(emptied_);
        record.serial = fresh_.serial + 1;
        record.volume = settings().volume;
        record.was_empty = fresh_.is_empty;
        const std::string repository = sha256Hex(settings().repository.url);
        if (std::exchange(record.repository, repository) != repository || reply_.created)
          record.check = record.verify = {};  // they were of another repository
      });
  if (was_replaced) return fail(backupInterrupted());
  if (written) ++fresh_.serial;
  return fresh_.epoch == order_.record.epoch ? Result<void>() : written;
}

void BackupRun::save(const BackupFindings& described) {
  fresh_.space = described.space;
  fresh_.layer_databases = described.layer_databases;
  fresh_.secret_marks = described.secret_marks;
  reply_.notes = described.notes;
  reply_.unsaved = described.unsaved;
  reply_.gap = described.gap;
  if (const Result<void> recorded = recordLineage(); !recorded) return failWith(recorded.error());
  run(fresh_.is_dump ? "saving a dump" : "saving its files while it runs", {StepKind::kSave},
      settings().max_stop > Millis(0) ? &BackupRun::awaitTurn : &BackupRun::onSaved);
}

// After a long wait for the leader, the files are saved once more, so that the stop stays short.
void BackupRun::awaitTurn(const BackupFindings& /*found*/) {
  constexpr Millis kCheckEvery{500};
  if (!order_.is_scheduled || !platform_.registered_endpoints) return handOver({});
  if (isDisturbed()) return failWith(backupInterrupted());
  BackupSituation situation{platform_.turn_situation(spec_.service),
                            platform_.registered_endpoints(spec_.service),
                            platform_.loop.clock().wall()};
  situation.of_leader.now = platform_.loop.now();
  const bool may_stop = turn_.mayStop(spec_, platform_.host, situation);
  if (!may_stop && !waits_since_) on_change_();  // a request may be waiting for this backup
  const WallTime since = waits_since_.value_or(situation.wall);
  waits_since_ = may_stop ? std::nullopt : std::optional(since);
  const bool is_granted = turn_.turn() == protocol::RestartTurn::kGranted;
  generations_.find(order_.id)->setBackupTurn(may_stop && !is_granted ? protocol::RestartTurn::kNone
                                                                      : turn_.turn());
  if (!may_stop) {
    waitForTurn(kCheckEvery);
  } else if (!is_granted && situation.of_leader.endpoints.empty() && settings().min_serving > 0) {
    stopIfPeersServe(situation.registered, since);
  } else if (is_granted && situation.wall > since + DueRestart::kPatience) {
    run("saving its files while it runs", {StepKind::kSave}, &BackupRun::handOver);
  } else {
    handOver({});
  }
}

void BackupRun::waitForTurn(Millis delay) {
  stage_ = "waiting for its turn";
  began_ += delay;
  turn_check_ = platform_.loop.after(delay, [this] { awaitTurn({}); });
}

void BackupRun::stopIfPeersServe(const std::vector<Endpoint>& endpoints, WallTime waits_since) {
  static constexpr Millis kTryPeersEvery{2'000};
  waits_since_ = waits_since;
  peers_ = std::make_unique<PeerCount>(platform_.loop, spec_, endpoints, [this](int serving) {
    if (outcome_) return;
    if (isDisturbed()) return failWith(backupInterrupted());
    if (serving < settings().min_serving) {
      on_change_();  // a request may be waiting for this backup
      return waitForTurn(kTryPeersEvery);
    }
    waits_since_.reset();
    handOver({});
  });
}

void BackupRun::yieldToRequest() {
  if (waits_since_ && !outcome_) failWith({Code::kCancelled, "a requested backup takes its place"});
}

void BackupRun::handOver(const BackupFindings& /*found*/) {
  const Generation& generation = *generations_.find(order_.id);
  if (const Result<void> possible = generation.preparation().predict(); !possible)
    return failWith(possible.error().context("the instance could not start again after a stop"));
  if (!hasPreStopToRun(&generation)) return pauseGuests({});
  if (const Result<void> can = checkCanStopAll(); !can) return failWith(can.error());
  stage_ = "running pre_stop";
  auto hook = startPreStop(platform_, generation, std::bind_front(&BackupRun::pauseGuests, this));
  if (!hook) return pauseGuests(fail(hook.error()));
  hook_ = std::move(*hook);
}

// The guests go first, so that visitors do not wait for a worker to finish its task.
void BackupRun::pauseGuests(const Result<void>& handed_over) {
  reply_.is_unclean = !handed_over;
  if (!handed_over) reply_.warning = "the snapshot was saved, but " + handed_over.error().message;
  if (const Result<void> can = checkCanStopAll(); !can) return failWith(can.error());
  stage_ = "stopping its guests";
  guests_paused_ = guests_.hold(order_.id.ref, DataAccess::kPaused, [this] { pause(); });
}

void BackupRun::pause() {
  if (isDisturbed()) return failWith(backupInterrupted());
  stage_ = "stopping it";
  pause_ = Pause::kStopping;
  platform_.storage.journal(
      eventAbout(order_.id, protocol::EventKind::kStop, "stops for its backup"));
  generations_.find(order_.id)->pause();
}

void BackupRun::follow() {
  if (outcome_) return;
  if (isDisturbed()) return failWith(backupInterrupted());
  if (pause_ != Pause::kStopping || !generations_.find(order_.id)->isDownForPause()) return;
  pause_ = Pause::kDown;
  if (const auto& exit = generations_.find(order_.id)->state().last_exit;
      exit && exit->signal == SIGKILL && spec_.stop_signal != SIGKILL)
    reply_.warning =
        "the instance was killed at the end of `stop.grace`, so the snapshot lacks what it had not "
        "yet saved; raise `stop.grace`";
  run("saving the changes while it is stopped", {StepKind::kSave}, &BackupRun::onSaved);
}

void BackupRun::yieldToCommand() {
  if (guests_paused_) failWith(backupMeetsCommand());
}

bool BackupRun::hasSibling(const GenerationId& id) const {
  return std::ranges::any_of(generations_.of(id.ref), [&](const Generation* one) {
    return one->id() != id && !one->state().atRest();
  });
}

Result<void> BackupRun::checkCanStopAll() const {
  if (settings().max_stop == Millis(0)) return {};
  if (platform_.backup_tools.hasCommand(order_.id.ref)) return fail(backupMeetsCommand());
  for (const Generation* guest : guests_.of(order_.id.ref))
    if (const bool is_in_run =
            guest->state().on_schedule && guest->state().phase != Phase::kScheduled;
        is_in_run || hasSibling(guest->id()))
      return fail(Code::kCancelled,
                  "{} uses its files, and {}; try again once that has ended, or set `live: true`",
                  instanceName(guest->id().ref),
                  is_in_run ? "has a run in progress" : "is being replaced");
  return {};
}

bool BackupRun::isDisturbed() const {
  const Generation* generation = generations_.find(order_.id);
  if (generation == nullptr || generation->spec().backup != spec_.backup ||
      !generation->record().up)
    return true;
  if (!needs_instance_) return false;
  if (settings().max_stop > Millis(0) && hasSibling(order_.id)) return true;
  if (hasPaused()) return !generation->isPaused();
  return generation->state().phase != Phase::kReady || generation->isStandby() ||
         generation->record().process->started != process_.started;
}

void BackupRun::onSaved(const BackupFindings& found) {
  needs_instance_ = false;
  resume();
  fresh_.id = found.saved;
  bytes_ = found.bytes;
  reply_.notes.append_range(found.notes);
  if (!found.gap.empty()) reply_.gap += (reply_.gap.empty() ? "" : "; ") + found.gap;
  reply_.on_same_disk = found.on_same_disk;
  if (!fresh_.is_dump)
    return run("completing the snapshot", {StepKind::kMark}, &BackupRun::onMarked);
  snapshots_.push_back(fresh_);
  removeExpired();
}

void BackupRun::onMarked(const BackupFindings& found) {
  fresh_.id = found.saved;
  snapshots_ = found.snapshots;
  removeExpired();
}

void BackupRun::removeExpired() {
  reply_.made = {fresh_.shortId(), fresh_.time,
                 std::chrono::ceil<Millis>(platform_.loop.now() - began_), bytes_};
  BackupSnapshots expired =
      expiredSnapshots(ownSnapshots(snapshots_, order_.record), settings().keep_days);
  if (expired.empty() || order_.keeps_all) return succeed({});
  run("removing old snapshots", {.kind = StepKind::kForget, .expired = std::move(expired)},
      &BackupRun::succeed);
}

void BackupRun::failWith(Error error) {
  error.message = redact(error.message, spec_.secrets);
  if (!reply_.made) return end(fail(std::move(error)));
  if (error.code == Code::kConflict)
    reply_.notes.emplace_back(
        "another program uses the repository, so a later backup removes the old snapshots");
  else if (error.code != Code::kCancelled)
    reply_.warning = "the snapshot was saved, but old ones were not removed: " + error.message;
  succeed({});
}

void BackupRun::end(Result<protocol::BackupReply> outcome) {
  limit_.reset();
  task_.reset();
  turn_check_.reset();
  hook_.reset();
  waits_since_.reset();
  resume();
  outcome_ = std::move(outcome);
  on_change_();
}

void BackupRun::resume() {
  guests_paused_.reset();
  Generation* generation = generations_.find(order_.id);
  if (generation != nullptr) generation->setBackupTurn(protocol::RestartTurn::kNone);
  if (!hasPaused() || std::exchange(pause_, Pause::kOver) == Pause::kOver) return;
  if (generation != nullptr) generation->resume();
}

}  // namespace cctl::shim
