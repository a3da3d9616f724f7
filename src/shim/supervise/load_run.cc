#include "shim/supervise/load_run.h"

#include <array>

#include "base/digest.h"
#include "shim/decide/backup_rules.h"
#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"

namespace cctl::shim {

LoadRun::LoadRun(const Platform& platform, const Generation& generation,
                 protocol::LoadRequest request, protocol::BackupRecord record,
                 std::function<void()> on_end)
    : platform_(platform),
      spec_(generation.spec()),
      process_(*generation.record().process),
      request_(std::move(request)),
      on_end_(std::move(on_end)) {
  inheritOrigin(record, record, request_.origin);
  saved_ = {.epoch = request_.epoch,
            .is_complete = true,
            .is_dump = true,
            .version = spec_.version,
            .origin = record.origin,
            .former_origin = record.former_origin,
            .is_before_restore = true};
  run(request_.saves_first ? Stage::kRead : Stage::kLoad);
}

void LoadRun::run(Stage stage) {
  using Kind = BackupStep::Kind;
  constexpr std::array<std::pair<Kind, const char*>, 4> kSteps = {
      {{Kind::kRead, "reading the snapshot"},
       {Kind::kSave, "saving the present data"},
       {Kind::kLoad, "loading the dump"},
       {Kind::kLoad, "loading the previous data back"}}};
  constexpr Millis kLongestLoad = std::chrono::days(7);  // a restart of the member ends it too
  const auto [kind, text] = kSteps.at(static_cast<size_t>(step_ = stage));
  stage_ = text;
  const bool is_of_source = stage == Stage::kRead || stage == Stage::kLoad;
  protocol::GenerationSpec spec = spec_;
  if (is_of_source && request_.source) spec.backup->repository = *request_.source;
  const BackupStep step{.kind = kind,
                        .timeout = kind == Kind::kLoad ? kLongestLoad : spec.backup->timeout,
                        .snapshot = is_of_source ? request_.snapshot : saved_,
                        .main_pid = process_.pid};
  task_ = platform_.backup_tools.start(spec, step, [this](const auto& found) { onStep(found); });
}

void LoadRun::onStep(const Result<BackupFindings>& found) {
  reply_.is_untouched = !found && found.error().code == Code::kRolledBack && step_ == Stage::kLoad;
  if (!found) return failWith(found.error().message, !reply_.is_untouched);
  if (step_ == Stage::kRead) return run(Stage::kSave);
  if (step_ == Stage::kSave) {
    saved_.id = found->saved;
    reply_.saved = saved_.shortId();
    return run(Stage::kLoad);
  }
  reply_.is_undone = step_ == Stage::kLoadBack;
  end(reply_);
}

void LoadRun::follow(const Generation* primary) {
  if (!outcome_ && (primary == nullptr || primary->record().process->started != process_.started))
    failWith("the instance is no longer the primary", false);
}

void LoadRun::failWith(const std::string& why, bool can_load_back) {
  std::string text = fmt::format("{}: {}", stage_, redact(why, spec_.secrets));
  if (step_ == Stage::kSave && can_load_back)
    text += "\nif `dump` fails because the database is gone or damaged, create an empty one first";
  if (step_ < Stage::kLoad) return end(fail(Error{Code::kFailed, text}));
  reply_.failure += (reply_.failure.empty() ? "" : "\n") + text;
  if (step_ == Stage::kLoad && can_load_back && request_.saves_first) return run(Stage::kLoadBack);
  end(reply_);
}

void LoadRun::end(Result<protocol::LoadReply> outcome) {
  outcome_ = std::move(outcome);
  task_.reset();
  on_end_();
}

// Data that was not backed up before a failed restore must not pass for good data after it.
void LoadRun::note(protocol::BackupRecord& record) const {
  if (!*outcome_) return;
  const bool is_back = (reply_.is_undone || reply_.is_untouched) && record.epoch > 0 &&
                       record.epoch + 1 >= request_.epoch;
  if (reply_.failure.empty() || is_back) {
    record.failure.clear();
    adoptLineage(record,
                 {request_.epoch == 0 ? 0 : request_.epoch + 1,
                  sha256Hex(spec_.backup->repository.url), saved_.origin, saved_.former_origin});
  }
  // After an undo, the same command should still find the same snapshot.
  if (!is_back) record.retry_at = platform_.loop.clock().wall() + kBackupResumesAfter;
}

protocol::Event LoadRun::event() const {
  const std::string& failure = *outcome_ ? reply_.failure : outcome_->error().message;
  return eventAbout(GenerationId::of(spec_), protocol::EventKind::kOrder,
                    fmt::format("restore snapshot {}: {}{}", request_.snapshot.shortId(),
                                failure.empty() ? "succeeded" : failure,
                                reply_.is_undone ? "; the previous data is back" : ""),
                    request_.caller);
}

}  // namespace cctl::shim
