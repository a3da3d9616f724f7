#include "sim/supervisor/fake_backups.h"

#include <algorithm>

namespace cctl::shim::sim {
namespace {

constexpr char kDrillOrigin[] = "drill";

bool isDataInUse(const Machine& machine) {
  return std::ranges::any_of(machine.processes, [&](const auto& one) {
    return one.second.runsService() && (machine.has_guests || one.second.id.ref.service == "db");
  });
}

bool isOfRestore(const BackupStep& step) {
  return step.kind == BackupStep::Kind::kRead || step.kind == BackupStep::Kind::kLoad ||
         step.snapshot.is_before_restore;
}

class FakeBackupTask final : public BackupTask {
 public:
  FakeBackupTask(Machine& machine, EventLoop& loop, BackupStep step, Done done)
      : machine_(machine),
        loop_(loop),
        step_(std::move(step)),
        done_(std::move(done)),
        ends_at_(!isOfRestore(step_) && machine.oneIn(15) ? kNever : machine.within(400)) {
    machine.is_half_loaded |= step_.kind == BackupStep::Kind::kLoad;
    watch();
  }

  uint64_t bytesSoFar() const override { return 0; }

 private:
  void watch() {
    is_torn_ |= isDataInUse(machine_);
    timer_ = loop_.after(kTick, [this] {
      if (machine_.now() < ends_at_) return watch();
      const Result<BackupFindings> found =
          machine_.oneIn(15) ? fail(Code::kFailed, "restic failed") : perform();
      machine_.afterEffect("restic ends");
      std::exchange(done_, nullptr)(found);
    });
  }

  Result<BackupFindings> perform() {
    BackupSnapshots& all = machine_.repository;
    std::string id = step_.snapshot.id;
    if (step_.kind == BackupStep::Kind::kCheck) {
      BackupFindings found;
      for (const BackupSnapshot& one : all)
        if (one.is_complete && one.origin != kDrillOrigin) found.snapshots = {one};
      return found;
    }
    if (step_.kind == BackupStep::Kind::kVerify)
      require(step_.snapshot.is_complete, Invariant::kBackupIsWhole, "half a snapshot is verified");
    // A second cluster has restored a snapshot, and now writes its own.
    if (step_.kind == BackupStep::Kind::kSurvey && !all.empty() && machine_.oneIn(10))
      all.push_back(
          {.id = "drill", .epoch = 99, .is_complete = machine_.oneIn(2), .origin = kDrillOrigin});
    if (step_.kind == BackupStep::Kind::kLoad) machine_.is_half_loaded = id.ends_with("half");
    if (step_.kind == BackupStep::Kind::kSave) {
      require(!machine_.is_half_loaded || isOfRestore(step_), Invariant::kBackupIsWhole,
              "half a restore is backed up");
      is_torn_ |= isDataInUse(machine_);
      all.emplace_back(step_.snapshot).id = id =
          fmt::format("{}{}{}", is_torn_ ? "torn" : "", machine_.random(),
                      machine_.is_half_loaded ? "half" : "");
    }
    if (step_.kind == BackupStep::Kind::kMark) {
      require(!id.starts_with("torn"), Invariant::kBackupIsWhole,
              "files that were in use are marked as a complete snapshot");
      std::ranges::find(all, id, &BackupSnapshot::id)->is_complete = true;
    }
    for (const BackupSnapshot& one : step_.expired) {
      require(!one.is_complete, Invariant::kBackupIsWhole, "a recent snapshot is removed");
      require(one.origin != kDrillOrigin, Invariant::kBackupIsWhole,
              "another cluster's snapshot is removed");
      std::erase(all, one);
    }
    return BackupFindings{.snapshots = all, .saved = id};
  }

  Machine& machine_;
  EventLoop& loop_;
  const BackupStep step_;
  Done done_;
  const WallTime ends_at_;
  bool is_torn_ = false;
  Timer timer_;
};

class FakeBackupTools final : public BackupTools {
 public:
  FakeBackupTools(Machine& machine, EventLoop& loop) : machine_(machine), loop_(loop) {}

  protocol::BackupRecord read(const protocol::InstanceRef&) override {
    return machine_.disk.backup;
  }

  Result<void> edit(const protocol::InstanceRef&, const Edit& edit) override {
    protocol::BackupRecord record = machine_.disk.backup;
    edit(record);
    const bool has_restored =
        std::ranges::any_of(machine_.repository, &BackupSnapshot::is_before_restore);
    require(has_restored || (!record.failure.contains("--force") &&
                             !record.failure.starts_with("it cannot tell")),
            Invariant::kBackupNotRefused, "the instance's own data is refused");
    if (record == machine_.disk.backup) return {};
    if (machine_.disk.full) return fail(Code::kNoSpace, "the disk is full");
    if (machine_.mutant == Mutant::kForgetsBackupRecord) record.serial = 0;
    machine_.disk.backup = record;
    machine_.afterEffect("write the backup record");
    return {};
  }

  bool hasCommand(const protocol::InstanceRef&) override { return false; }

  std::unique_ptr<BackupTask> start(const protocol::GenerationSpec&, const BackupStep& step,
                                    BackupTask::Done done) override {
    if (!step.isProof()) machine_.last_backup_step = machine_.now();
    machine_.afterEffect("restic starts", std::to_string(static_cast<int>(step.kind)));
    return std::make_unique<FakeBackupTask>(machine_, loop_, step, std::move(done));
  }

 private:
  Machine& machine_;
  EventLoop& loop_;
};

}  // namespace

protocol::BackupSpec randomBackup(Machine& machine) {
  protocol::BackupSpec backup{
      .cron = machine.mutant == Mutant::kIgnoresBackupSchedule ? "@yearly" : "*/3 * * * * *",
      .timeout = Millis(3'000),
      .keep_days = 2};
  if (machine.has_replica_set || machine.oneIn(3))
    backup.dump = backup.load = {"command"};
  else if (machine.mutant != Mutant::kSavesRunningFiles)
    backup.max_stop = Millis(1'000);
  if (machine.oneIn(2)) backup.check_cron = "*/4 * * * * *";
  if (!machine.has_replica_set && machine.oneIn(2)) backup.verify_cron = "*/6 * * * * *";
  return backup;
}

std::unique_ptr<BackupTools> makeFakeBackupTools(Machine& machine, EventLoop& loop) {
  return std::make_unique<FakeBackupTools>(machine, loop);
}

void checkBackups(const Machine& machine, const protocol::InstanceStatus& status) {
  constexpr Millis kLongestGap{9'000};  // a step that hangs, and one period
  if (status.member && machine.is_standby)
    require(machine.now() > machine.last_backup_step + kLongestGap, Invariant::kBackupIsWhole,
            "a standby is backed up");
  else if (status.backup && status.state == protocol::InstanceState::kReady && !status.waits)
    require(machine.now() < std::max(status.since, machine.last_backup_step) + kLongestGap,
            Invariant::kBackupsGoOn, "a ready instance is not backed up");
}

}  // namespace cctl::shim::sim
