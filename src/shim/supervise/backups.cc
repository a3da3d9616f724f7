#include "shim/supervise/backups.h"

#include "base/text.h"
#include "shim/decide/backup_rules.h"
#include "shim/decide/proof_rules.h"
#include "shim/decide/reports.h"

namespace cctl::shim {
namespace {

using protocol::BackupRecord;
using protocol::InstanceRef;

constexpr Millis kBackupClockPoll{60'000};  // timers use the steady clock, and schedules do not

bool canBeBackedUp(const Generation* generation) {
  return generation != nullptr && generation->state().phase == Phase::kReady &&
         !generation->situation().on_standby && !generation->isStandby();
}

// A backup that has failed after a stop waits for its next time, or it would keep stopping the
// instance.
void noteOutcome(const BackupRun& run, WallTime now, BackupRecord& record) {
  const Result<protocol::BackupReply>& outcome = *run.outcome();
  record.attempted = now;
  // With a whole minute, it would meet each run of a guest that starts every minute.
  constexpr Millis kRetryAfterConflict{37'000};
  record.retry_at = now + kRetryAfterConflict;
  if (!outcome && outcome.error().code == Code::kCancelled) return;
  record.retry_at.reset();
  if (!outcome && !run.hasPaused()) record.retry_at = now + kBackupRetriesAfter;
  if (record.failure.empty()) record.failing_since = now;
  const bool had_same_gap = record.verify.failure == record.failure;
  record.failure = outcome ? outcome->warning : outcome.error().message;
  if (record.failure.empty()) record.failing_since = {};
  if (outcome) record.last = outcome->made;
  if (outcome) record.gap = outcome->gap;
  // Nothing else ends the problem of a service that cannot run as a scratch instance.
  const bool is_forced = outcome && run.order().request.force;
  if (!record.verify.damaged && (is_forced || (had_same_gap && record.failure.empty()))) {
    record.verify.failure.clear();
    record.verify.failing_since = {};
  }
  if (is_forced || (outcome && !record.proven.empty() && record.proven != run.settings().digest))
    record.verify.gap.clear();
  if (outcome || record.proven != run.settings().digest)
    record.proven = outcome ? run.settings().digest : "";
}

// As with a job, only a run that nobody waits for raises the host's alert.
protocol::Event eventOfOutcome(const BackupRun& run) {
  using protocol::EventKind;
  const Result<protocol::BackupReply>& outcome = *run.outcome();
  const BackupRun::Order& order = run.order();
  const bool has_failed = !outcome && outcome.error().code != Code::kCancelled;
  protocol::Event event =
      eventAbout(order.id, has_failed ? EventKind::kFailed : EventKind::kOrder,
                 outcome ? fmt::format("backup: saved {} as snapshot {}",
                                       humanSize(outcome->made->bytes), outcome->made->snapshot)
                         : "the backup failed: " + outcome.error().message,
                 order.request.caller);
  if (outcome)
    for (const std::string& note : outcome->notes) event.text += "; " + note;
  if (has_failed && order.is_scheduled) event.alert = protocol::AlertKind::kCrash;
  return event;
}

}  // namespace

void Backups::onChange(const Generation& generation) {
  if (generation.spec().backup || instances_.contains(generation.id().ref))
    updateIn(generation.id().ref, Millis(0));
}

void Backups::beforeCommand(const InstanceRef& ref) {
  if (const auto found = instances_.find(ref); found != instances_.end() && found->second.run)
    found->second.run->yieldToCommand();
}

void Backups::request(const protocol::BackupRequest& request, ReplyTo<protocol::BackupReply> done) {
  if (const auto known = generations_.instance(request.instance); !known)
    return done(fail(known.error()));
  instanceOf(request.instance).waiting.push_back({request, std::move(done)});
  updateIn(request.instance, Millis(0));
}

void Backups::prove(const protocol::ProofRequest& request, ReplyTo<protocol::ProofReply> done) {
  if (const auto known = generations_.instance(request.instance); !known)
    return done(fail(known.error()));
  Instance& instance = instanceOf(request.instance);
  if (instance.proof_waiting.empty()) instance.proof.reset();
  instance.proof_waiting.push_back({request, std::move(done)});
  updateIn(request.instance, Millis(0));
}

void Backups::load(const protocol::LoadRequest& request, ReplyTo<protocol::LoadReply> done) {
  const InstanceRef& ref = request.instance;
  const Generation* current = currentOf(ref);
  if (!canBeBackedUp(current) || current->member() == nullptr)
    return done(fail(Code::kRefused, "{} is no longer the primary", instanceName(ref)));
  Instance& instance = instanceOf(ref);
  if (instance.load) return done(fail(Code::kRefused, "another restore is in progress"));
  if (instance.run) instance.run->yieldToRequest();
  instance.run.reset();  // a requested one begins again afterwards
  instance.on_loaded = std::move(done);
  instance.load = std::make_unique<LoadRun>(platform_, *current, request, instance.record,
                                            [this, ref] { updateIn(ref, Millis(0)); });
}

Result<protocol::Empty> Backups::setLineage(const protocol::LineageRequest& request) {
  const InstanceRef& ref = request.instance;
  const Generation* current = currentOf(ref);
  if (current == nullptr || current->member() == nullptr)
    return fail(Code::kRefused, "it runs without `primary` or `backup`");
  change(ref, [&](BackupRecord& record) {
    if (record.epoch == request.replaces) adoptLineage(record, request.lineage);
  });
  updateIn(ref, Millis(0));
  return {};
}

protocol::BackupStatus Backups::status(const Generation& generation) {
  const InstanceRef& ref = generation.id().ref;
  const Instance& instance = instanceOf(ref);
  BackupRecord record = instance.record;
  if (record.since == WallTime()) record.since = generation.state().since;
  if (generation.isStandby()) record.failure.clear();  // it is from its time as the primary
  return {.last = record.last,
          .failure = record.failure,
          .failing_since = record.failing_since,
          .overdue_at = backupOverdueAt(*generation.spec().backup, ref.index, record),
          .running = instance.run != nullptr,
          .paused = generation.isPaused(),
          .unproven = record.proven != generation.spec().backup->digest,
          .origin = record.origin,
          .check = record.check,
          .verify = record.verify,
          .lineage = generation.member() != nullptr ? lineageOf(record) : protocol::BackupLineage(),
          .gap = generation.isStandby() ? "" : record.gap,
          .waits_since = instance.run ? instance.run->waitsSince() : std::nullopt,
          .min_serving = instance.run ? instance.run->settings().min_serving : 0};
}

protocol::BackupProgress Backups::progress(const InstanceRef& ref) const {
  const auto found = instances_.find(ref);
  if (found != instances_.end() && found->second.load) return found->second.load->progress();
  if (found == instances_.end() || !found->second.run) return {};
  protocol::BackupProgress progress = found->second.run->progress();
  if (found->second.run->order().is_scheduled) progress.stage = "waiting for a scheduled backup";
  return progress;
}

protocol::BackupProgress Backups::proofProgress(const InstanceRef& ref) const {
  const auto found = instances_.find(ref);
  if (found == instances_.end() || !found->second.proof) return {"waiting for a backup"};
  return found->second.proof->progress();
}

Backups::Instance& Backups::instanceOf(const InstanceRef& ref) {
  const auto [found, is_new] = instances_.try_emplace(ref);
  if (is_new) found->second.record = found->second.stored = platform_.backup_tools.read(ref);
  return found->second;
}

// Null unless it has backups.
Generation* Backups::currentOf(const InstanceRef& ref) const {
  const InstanceRecord* record = platform_.storage.find(ref);
  Generation* current = record != nullptr ? generations_.find({ref, record->current}) : nullptr;
  return current != nullptr && current->spec().backup ? current : nullptr;
}

void Backups::updateIn(const InstanceRef& ref, Millis delay) {
  instanceOf(ref).timer = platform_.loop.after(delay, [this, ref] { update(ref); });
}

void Backups::update(InstanceRef ref) {
  Instance& instance = instanceOf(ref);
  followProof(ref);
  followLoad(ref);
  if (instance.load) return;
  if (instance.run) {
    instance.run->follow();
    if (!instance.waiting.empty()) instance.run->yieldToRequest();
    // Whoever waits for the backup may need the instance next.
    if (!instance.run->outcome() || (currentOf(ref) != nullptr && currentOf(ref)->isPaused()))
      return;
    return finish(ref);
  }
  const Generation* current = currentOf(ref);
  const WallTime now = platform_.loop.clock().wall();
  // A standby's clock runs too, so that it makes up a missed backup once it is the primary.
  if (canBeBackedUp(current) ||
      (current != nullptr && current->isStandby() && current->state().phase == Phase::kReady))
    change(ref, [&](BackupRecord& record) {  // the clock may have been set back
      record.since = record.since == WallTime() ? now : std::min(record.since, now);
      record.attempted = std::min(record.attempted, now);
      record.check.attempted = std::min(record.check.attempted, now);
      record.verify.attempted = std::min(record.verify.attempted, now);
      if (!instance.waiting.empty())
        inheritOrigin(record, record, instance.waiting.front().request.origin);
    });
  if (!instance.waiting.empty()) {
    const bool runs =
        canBeBackedUp(current) && !(instance.waiting.front().request.if_untried &&
                                    instance.record.proven == current->spec().backup->digest);
    return runs ? begin(*current) : answerWithoutRun(ref, current);
  }
  if (current == nullptr) instances_.erase(ref);
  const WallTime proof_due = current != nullptr ? beginProofIfDue(*current) : now;
  if (!canBeBackedUp(current)) return;
  const WallTime due = nextBackup(*current->spec().backup, ref.index, instance.record);
  due <= now ? begin(*current)
             : updateIn(ref, std::min(std::min(due, proof_due) - now, kBackupClockPoll));
}

void Backups::followLoad(const InstanceRef& ref) {
  Instance& instance = instanceOf(ref);
  if (!instance.load) return;
  instance.load->follow(canBeBackedUp(currentOf(ref)) ? currentOf(ref) : nullptr);
  if (!instance.load->outcome()) return;
  const std::unique_ptr<LoadRun> run = std::move(instance.load);
  change(ref, [&](BackupRecord& record) { run->note(record); });
  platform_.storage.journal(run->event());
  std::exchange(instance.on_loaded, {})(*run->outcome());
}

void Backups::followProof(const InstanceRef& ref) {
  Instance& instance = instanceOf(ref);
  if (instance.proof) instance.proof->follow(currentOf(ref));
  if (instance.proof && instance.proof->outcome()) {
    const std::unique_ptr<ProofRun> run = std::move(instance.proof);
    change(ref, [&](BackupRecord& record) { run->note(record); });
    platform_.storage.journal(run->event());
    if (instance.proof_waiting.empty()) return;
    Result<protocol::ProofReply> outcome = *run->outcome();
    if (outcome && !run->gap().empty()) outcome = fail(Code::kFailed, "{}", run->gap());
    if (!outcome && outcome.error().code == Code::kCorrupt)
      outcome.error().message +=
          fmt::format("\nto repair the repository, run 'clusterctl data verify {} --repair'",
                      instanceName(ref));
    if (!outcome && outcome.error().code != Code::kRefused) outcome.error().code = Code::kFailed;
    const ProofWaiter first = std::move(instance.proof_waiting.front());
    instance.proof_waiting.pop_front();
    first.done(std::move(outcome));
  }
  if (currentOf(ref) == nullptr)
    for (const ProofWaiter& one : std::exchange(instance.proof_waiting, {}))
      one.done(fail(Code::kRefused, "it runs without `backup`"));
}

WallTime Backups::beginProofIfDue(const Generation& generation) {
  using Kind = BackupStep::Kind;
  const InstanceRef ref = generation.id().ref;
  Instance& instance = instanceOf(ref);
  const bool is_scheduled = instance.proof_waiting.empty();
  if (instance.proof || (is_scheduled && !canBeBackedUp(&generation))) return WallTime::max();
  ProofRun::Order order{{Kind::kCheck, Kind::kVerify}, instance.record, is_scheduled};
  if (is_scheduled) {
    const WallTime now = platform_.loop.clock().wall();
    const protocol::BackupSpec& spec = *generation.spec().backup;
    const WallTime verify = nextVerify(spec, instance.record);
    const WallTime due = std::min(verify, nextCheck(spec, instance.record));
    // A backup that is due at the same time comes first, and can then remove old snapshots.
    if (due > now ||
        (nextBackup(spec, ref.index, instance.record) <= now && instance.record.attempted < due))
      return due;
    if (verify > now) order.steps.pop_back();
    change(ref, [&](BackupRecord& record) {
      noteProofBegun(record.check, now);
      if (verify <= now) noteProofBegun(record.verify, now);
    });
  } else {
    const protocol::ProofRequest& request = instance.proof_waiting.front().request;
    order.caller = request.caller;
    if (generation.member() != nullptr) order.steps.pop_back();  // it cannot run alone
    if (request.reindexes) order.steps = {Kind::kReindex};
    if (request.discards) order.steps.push_front(Kind::kDiscard);
  }
  instance.proof = std::make_unique<ProofRun>(platform_, generation, std::move(order),
                                              [this, ref] { updateIn(ref, Millis(0)); });
  return WallTime::max();
}

void Backups::answerWithoutRun(const InstanceRef& ref, const Generation* current) {
  std::deque<Waiter>& waiting = instanceOf(ref).waiting;
  const Waiter first = std::move(waiting.front());
  waiting.pop_front();
  updateIn(ref, Millis(0));
  if (canBeBackedUp(current)) return first.done(protocol::BackupReply());
  first.done(fail(Code::kRefused, "{}; see 'clusterctl status {}'",
                  current == nullptr     ? "it runs without `backup`"
                  : current->isStandby() ? "only the primary is backed up"
                                         : "only an instance that runs and is ready is backed up",
                  ref.service));
}

void Backups::begin(const Generation& generation) {
  const InstanceRef ref = generation.id().ref;
  Instance& instance = instanceOf(ref);
  const bool is_scheduled = instance.waiting.empty();
  // In case this supervisor does not see its end.
  change(ref, [&](BackupRecord& record) {
    record.attempted = platform_.loop.clock().wall();
    record.retry_at = record.attempted + kBackupResumesAfter;
  });
  BackupRun::Order order{
      .id = generation.id(),
      .request = is_scheduled ? protocol::BackupRequest{ref, {}} : instance.waiting.front().request,
      .is_scheduled = is_scheduled,
      .record = instance.record,
      .keeps_all = instance.proof != nullptr};
  instance.run = std::make_unique<BackupRun>(platform_, generations_, guests_, std::move(order),
                                             [this, ref] { updateIn(ref, Millis(0)); });
}

void Backups::finish(const InstanceRef& ref) {
  Instance& instance = instanceOf(ref);
  const std::unique_ptr<BackupRun> run = std::move(instance.run);
  change(ref, std::bind_front(noteOutcome, std::cref(*run), platform_.loop.clock().wall()));
  platform_.storage.journal(eventOfOutcome(*run));
  updateIn(ref, Millis(0));
  if (run->order().is_scheduled) return;
  const Waiter first = std::move(instance.waiting.front());
  instance.waiting.pop_front();
  Result<protocol::BackupReply> outcome = *run->outcome();
  if (!outcome && outcome.error().code != Code::kRefused) outcome.error().code = Code::kFailed;
  if (outcome) outcome->stays_down = run->hasPaused() && !canBeBackedUp(currentOf(ref));
  first.done(std::move(outcome));
}

// Moves, imports and restores also write the record. What cannot be written stays in memory.
void Backups::change(const InstanceRef& ref, const BackupTools::Edit& edit) {
  Instance& instance = instanceOf(ref);
  const BackupRecord before = instance.record;
  edit(instance.record);
  const Result<void> written = platform_.backup_tools.edit(ref, [&](BackupRecord& on_disk) {
    if (on_disk != instance.stored) edit(instance.record = instance.stored = on_disk);
    on_disk = instance.record;
  });
  if (written) instance.stored = instance.record;
  if (instance.record != before) platform_.on_state_change(ref);
}

}  // namespace cctl::shim
