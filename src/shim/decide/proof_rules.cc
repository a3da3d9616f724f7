#include "shim/decide/proof_rules.h"

#include "shim/decide/backup_rules.h"
#include "shim/decide/job_plan.h"

namespace cctl::shim {
namespace {

WallTime nextProof(const protocol::JobSchedule& schedule, const protocol::BackupProof& proof,
                   WallTime since) {
  const WallTime last = proof.attempted == WallTime() ? since : proof.attempted;
  const WallTime in_a_week = last + std::chrono::days(7);
  return std::min(
      schedule.cron.empty() ? in_a_week : nextJobRun(schedule, last).value_or(in_a_week),
      proof.retry_at.value_or(WallTime::max()));
}

}  // namespace

// The cause of a failure may pass. Damage does not, and reading costs money.
WallTime nextCheck(const protocol::BackupSpec& spec, const protocol::BackupRecord& record) {
  if (spec.skips_checks || !record.last) return WallTime::max();
  const protocol::BackupProof& check = record.check;
  const WallTime due = nextProof({spec.check_cron, spec.time_zone}, check, record.since);
  if (check.failure.empty()) return due;
  return std::min(
      due, check.attempted + (check.damaged ? Millis(std::chrono::days(1)) : kBackupRetriesAfter));
}

WallTime nextVerify(const protocol::BackupSpec& spec, const protocol::BackupRecord& record) {
  if (spec.verify_cron.empty() || !record.last) return WallTime::max();
  return nextProof({spec.verify_cron, spec.time_zone}, record.verify, record.since);
}

void noteProofBegun(protocol::BackupProof& proof, WallTime now) {
  proof.attempted = now;
  proof.retry_at = now + kBackupRetriesAfter;
}

void noteProofEnded(protocol::BackupProof& proof, const Result<std::string>& result, WallTime now) {
  if (result) {
    proof = {.at = now, .snapshot = *result, .successes = proof.successes + 1, .attempted = now};
    return;
  }
  if (result.error().code == Code::kCancelled) return;
  if (proof.failure.empty()) proof.failing_since = now;
  proof.attempted = now;
  proof.retry_at.reset();
  proof.empty_snapshot.clear();
  proof.failure = result.error().message;
  proof.damaged = result.error().code == Code::kCorrupt;
}

Result<void> checkMayBeEmpty(const BackupSnapshot& snapshot, uint64_t empty_space) {
  // Even an empty database collects logs.
  constexpr uint64_t kGrowthWithoutData = 4, kSlack = 256U << 10;
  if (!snapshot.layer_databases) return {};
  if (*snapshot.layer_databases > 0)
    return fail(Code::kFailed,
                "snapshot {} is empty, because the program had its database outside its volumes",
                snapshot.shortId());
  if (!snapshot.is_dump || snapshot.space <= kGrowthWithoutData * empty_space + kSlack) return {};
  return fail(Code::kFailed,
              "snapshot {} is the dump of an empty database, although the data took {}; check "
              "which database `dump` names",
              snapshot.shortId(), humanSize(snapshot.space));
}

void noteEmptySnapshot(protocol::BackupProof& proof, const std::string& snapshot, WallTime now) {
  proof = {.at = proof.at,
           .snapshot = proof.snapshot,
           .successes = proof.successes,
           .attempted = now,
           .empty_snapshot = snapshot};
}

}  // namespace cctl::shim
