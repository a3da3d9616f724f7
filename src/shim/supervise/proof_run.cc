#include "shim/supervise/proof_run.h"

#include "shim/decide/proof_rules.h"
#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"

namespace cctl::shim {
namespace {

using ProofStep = BackupStep::Kind;

WallTime startOfProcess(const Generation& generation) {
  const auto& process = generation.record().process;
  return process ? process->started : WallTime();
}

}  // namespace

ProofRun::ProofRun(const Platform& platform, const Generation& generation, Order order,
                   std::function<void()> on_end)
    : platform_(platform),
      spec_(generation.spec()),
      started_(startOfProcess(generation)),
      order_(std::move(order)),
      on_end_(std::move(on_end)),
      snapshot_{.origin = order_.record.origin, .former_origin = order_.record.former_origin} {
  runStep();
}

void ProofRun::runStep() {
  constexpr Millis kProofSlack{2'000};  // a step ends itself, unless it hangs on a disk
  const BackupStep step{.kind = order_.steps.front(),
                        .timeout = spec_.backup->timeout,
                        .snapshot = snapshot_,
                        .round = order_.record.check.successes};
  task_ = platform_.backup_tools.start(spec_, step, [this](const auto& found) { onStep(found); });
  limit_ = platform_.loop.after(step.timeout + kProofSlack,
                                [this] { end(fail(Code::kTimeout, "it timed out")); });
}

void ProofRun::onStep(const Result<BackupFindings>& found) {
  if (!found) return end(fail(found.error()));
  reply_.notes.append_range(found->notes);
  if (order_.steps.front() == ProofStep::kCheck) {
    if (found->snapshots.empty())
      return end(
          fail(Code::kFailed,
               "the repository has no snapshot of this cluster; run 'clusterctl data backup {}/{}'",
               spec_.service, spec_.index));
    snapshot_ = found->snapshots.back();
  }
  if (order_.steps.front() == ProofStep::kVerify) {
    reply_.snapshot = snapshot_.shortId();
    reply_.is_empty = found->is_empty;
    gap_ = redact(found->gap, spec_.secrets);
    if (const auto allowed = checkMayBeEmpty(snapshot_, found->space); found->is_empty && !allowed)
      return end(fail(allowed.error()));
  }
  if (order_.steps.size() == 1) return end(reply_);
  order_.steps.pop_front();
  runStep();
}

// A sandbox hides only the sockets that the live process had at its beginning.
void ProofRun::follow(const Generation* current) {
  if (outcome_) return;
  if (current == nullptr || current->spec().generation != spec_.generation ||
      current->spec().backup != spec_.backup ||
      (!spec_.backup->dump.empty() && startOfProcess(*current) != started_))
    end(fail(Code::kCancelled, "the instance was stopped or changed meanwhile"));
}

void ProofRun::end(Result<protocol::ProofReply> outcome) {
  if (!outcome) outcome.error().message = redact(outcome.error().message, spec_.secrets);
  outcome_ = std::move(outcome);
  limit_.reset();
  task_.reset();
  on_end_();
}

protocol::BackupProgress ProofRun::progress() const {
  const ProofStep step = order_.steps.front();
  return {step == ProofStep::kCheck ? "checking the repository"
          : step == ProofStep::kVerify
              ? fmt::format("restoring snapshot {} into a scratch {}", snapshot_.shortId(),
                            snapshot_.is_dump ? "instance" : "directory")
              : "repairing the repository",
          task_ ? task_->bytesSoFar() : 0};
}

// A refusal says nothing about the backups, so it is a problem only if nobody has seen it.
void ProofRun::note(protocol::BackupRecord& record) const {
  const WallTime now = platform_.loop.clock().wall();
  const Result<std::string> result =
      outcome_->transform([](const auto& reply) { return reply.snapshot; });
  if (order_.steps.front() == ProofStep::kCheck) {
    noteProofEnded(record.check, result, now);
    if (record.check.damaged) record.verify.retry_at.reset();
  }
  if (order_.steps.front() != ProofStep::kVerify) return;
  noteProofEnded(record.check, "", now);
  if (result && reply_.is_empty)
    noteEmptySnapshot(record.verify, *result, now);
  else if (result || result.error().code != Code::kRefused || order_.is_scheduled)
    noteProofEnded(record.verify, result, now);
  if (result) record.verify.gap = gap_;
  if (reply_.is_empty) record.verify.empty_snapshot = reply_.snapshot;
}

protocol::Event ProofRun::event() const {
  const Result<protocol::ProofReply>& outcome = *outcome_;
  const bool has_failed = !outcome && outcome.error().code != Code::kCancelled;
  std::string text = fmt::format("backup: {}: {}", progress().stage,
                                 !outcome          ? outcome.error().message
                                 : reply_.is_empty ? "it is empty"
                                                   : "succeeded");
  if (!gap_.empty()) text += ", but " + gap_;
  for (const std::string& one : reply_.notes) text += "; " + one;
  protocol::Event made = eventAbout(
      GenerationId::of(spec_),
      has_failed ? protocol::EventKind::kFailed : protocol::EventKind::kOrder, text, order_.caller);
  if (has_failed && order_.is_scheduled) made.alert = protocol::AlertKind::kCrash;
  return made;
}

}  // namespace cctl::shim
