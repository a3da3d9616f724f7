#include "shim/backup/host_tools.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/file.h"
#include "model/core/database_scripts.h"
#include "model/core/host_paths.h"
#include "model/core/sqlite_dump.h"
#include "model/core/utf8.h"
#include "protocol/backup_fields.h"
#include "shim/backup/coverage.h"
#include "shim/backup/file_snapshot.h"
#include "shim/backup/proof_steps.h"
#include "shim/backup/secret_marks.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layer_seed.h"
#include "shim/data/archive.h"
#include "shim/data/entries.h"
#include "shim/decide/job_plan.h"
#include "shim/host.h"
#include "shim/os/workers.h"
#include "shim/prepare/host_plans.h"
#include "shim/runs/in_progress.h"
#include "shim/storage/home.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/presence.h"
#include "shim/storage/record.h"
#include "shim/storage/survey.h"

namespace cctl::shim {

CCTL_DESCRIBE(BackupFindings) {
  v("exists", m.repository_exists), v("snapshots", m.snapshots), v("empty", m.is_empty);
  v("saved", m.saved), v("bytes", m.bytes);
  v("filled_volumes", m.filled_volumes), v("empty_volumes", m.empty_volumes);
  v("on_same_disk", m.on_same_disk), v("layer_databases", m.layer_databases);
  v("space", m.space), v("secret_marks", m.secret_marks), v("notes", m.notes),
      v("unsaved", m.unsaved), v("gap", m.gap);
}

namespace {

using protocol::GenerationSpec;

// They must fit into a worker's result. Older ones come into view as retention removes these.
BackupSnapshots newestSnapshots(BackupSnapshots all) {
  constexpr std::ptrdiff_t kMost = 8'000;
  all.erase(all.begin(), all.end() - std::min(kMost, std::ssize(all)));
  for (BackupSnapshot& one : all) one.secret_marks.clear();
  return all;
}

Result<BackupFindings> surveyForBackup(const std::string& root, const GenerationSpec& spec,
                                       const Restic& restic) {
  CCTL_CHECK(checkSchedule({spec.backup->cron, spec.backup->time_zone}));
  if (const std::string absent = examineStorage(root, {spec.service, spec.index}).absent;
      !absent.empty())
    return fail(Code::kRefused, "its data is absent: {}", absent);
  const Result<BackupSnapshots> listed = restic.list();
  if (!listed && listed.error().code != Code::kNotFound) return fail(listed.error());
  VolumeFilling volumes = examineVolumes(root, spec);
  if (!spec.backup->dump
           .empty()) {  // the running program has the data, whatever became of its files
    std::erase_if(volumes.filled,
                  [&](const std::string& one) { return one != spec.backup->volume; });
    volumes.empty.clear();
  }
  return BackupFindings{.repository_exists = listed.has_value(),
                        .snapshots = newestSnapshots(listed.value_or(BackupSnapshots())),
                        .is_empty = !hasAnyFile(paths::dataDir(root, spec.service, spec.index)),
                        .filled_volumes = std::move(volumes.filled),
                        .empty_volumes = std::move(volumes.empty)};
}

bool isRepositoryOnDataDisk(const std::string& root, const GenerationSpec& spec) {
  std::string path = spec.backup->repository.url;
  if (path.starts_with("local:")) path.erase(0, path.find(':') + 1);
  struct stat repository{};
  struct stat data{};
  return ::stat(path.c_str(), &repository) == 0 &&
         ::stat(paths::dataDir(root, spec.service, spec.index).c_str(), &data) == 0 &&
         repository.st_dev == data.st_dev;
}

// Its command does not show which files it stands for.
bool hasOpaqueDump(const GenerationSpec& spec) {
  return !spec.backup->dump.empty() && !isSqliteDump(spec.backup->dump) &&
         spec.primary_probe.empty();
}

Result<BackupFindings> describeData(const std::string& root, const GenerationSpec& spec,
                                    const Restic& restic) {
  constexpr size_t kMostNamed = 8;
  const std::string dir = withoutLinks(savedDirOf(root, spec));
  const auto data = inspectTree(dir, SIZE_MAX).value_or(protocol::DataInfo());
  BackupFindings found{.space = data.space,
                       .notes = notesOnLinks(spec, data),
                       .gap = gapOfSnapshot(root, spec, data)};
  found.layer_databases = static_cast<int>(
      layerDatabasesOf(root, fmt::format("{}/{}", spec.service, spec.index)).size());
  if (hasOpaqueDump(spec) && !findDatabases(dir).empty()) {
    // A full disk must not prevent a backup.
    std::ignore = editStorageRecord(root, {spec.service, spec.index},
                                    [](StorageRecord& record) { record.had_sqlite = true; });
    found.notes.push_back(fmt::format("only the dump is saved; {}", kInPlaceOfSqliteDump));
  } else if (hasOpaqueDump(spec) && !spec.backup->is_built_in) {
    for (const std::string& name : entriesAt(dir, kMostNamed + 1))
      found.unsaved.push_back(found.unsaved.size() < kMostNamed ? printable(name) : "...");
  }
  if (const TextsByName secrets = secretsOfFacts(spec.facts); !secrets.empty()) {
    CCTL_TRY(const std::string key, restic.markKey());
    found.secret_marks = markSecrets(key, secrets);
  }
  return found;
}

// A generation has the built-in scripts of the build that deployed it, and this shim's may be
// newer. A restore has just got its own from the command line.
GenerationSpec withCurrentScripts(GenerationSpec spec) {
  protocol::BackupSpec& backup = *spec.backup;
  if (!backup.is_built_in || backup.only_restores || backup.dump.empty() || backup.load.empty())
    return spec;
  if (auto scripts = currentScriptsFor(backup.dump.back(), spec.container.has_value())) {
    backup.dump.back() = std::move(scripts->dump);
    backup.load.back() = std::move(scripts->load);
  }
  return spec;
}

Result<BackupFindings> saveDumpOf(const Host& host, const GenerationSpec& spec,
                                  const BackupStep& step, const Restic& restic) {
  CCTL_TRY(const InsideCommand dump,
           planInsideCommand(host, spec, spec.backup->dump, step.main_pid));
  CCTL_TRY(const SavedSnapshot saved, restic.saveDump(dump, step.snapshot));
  return BackupFindings{.saved = saved.id, .bytes = saved.bytes};
}

// A snapshot gets another ID with its new tag.
Result<BackupFindings> findCompleted(const BackupSnapshot& fresh, const Restic& restic) {
  CCTL_TRY(const BackupSnapshots all, restic.list());
  for (const BackupSnapshot& one : all)
    if (one.is_complete && one.origin == fresh.origin && one.epoch == fresh.epoch &&
        one.serial == fresh.serial &&
        one.time >= std::chrono::floor<std::chrono::seconds>(fresh.time))
      return BackupFindings{.snapshots = newestSnapshots(all), .saved = one.id};
  return fail(Code::kFailed, "restic could not mark snapshot {} as complete", fresh.shortId());
}

// `tag` needs the repository for itself.
Result<BackupFindings> markSnapshot(const BackupSnapshot& fresh, const Restic& restic) {
  std::ignore = restic.markComplete(fresh.id);  // only the list shows whether it has worked
  if (Result<BackupFindings> found = findCompleted(fresh, restic)) return found;
  CCTL_CHECK(restic.seal(fresh));
  return findCompleted(fresh, restic);
}

Result<void> forgetSnapshots(const BackupSnapshots& expired, const Restic& restic) {
  Result<void> forgotten = restic.forget(expired);
  if (!forgotten && !forgotten.error().message.contains("Remove(<snapshot/")) return forgotten;
  CCTL_TRY(const BackupSnapshots left, restic.list());
  if (std::ranges::count(left, expired.front().id, &BackupSnapshot::id) == 0) return {};
  return fail(Code::kFailed, "the storage refuses that; if it is append-only, set `keep: forever`");
}

Result<BackupFindings> readDump(const Host& host, const GenerationSpec& spec,
                                const BackupStep& step, const Restic& restic) {
  if (step.kind == BackupStep::Kind::kRead) {
    CCTL_TRY(const Fd nowhere, openFile("/dev/null", O_WRONLY));
    CCTL_CHECK(restic.writeDump(step.snapshot.id, nowhere));
  } else {
    CCTL_TRY(const InsideCommand load,
             planInsideCommand(host, spec, spec.backup->load, step.main_pid));
    CCTL_CHECK(restic.loadDump(step.snapshot.id, load));
  }
  return BackupFindings();
}

Result<BackupFindings> performStep(const Host& host, const GenerationSpec& spec,
                                   const BackupStep& step, const ScratchDir& scratch,
                                   const ByteCounter& counter) {
  using Kind = BackupStep::Kind;
  const bool is_quick = step.kind == Kind::kSurvey || step.kind == Kind::kCreate;
  const Restic restic(
      host.root, spec.backup->repository,
      Deadline::in(is_quick ? std::min(step.timeout, Restic::kAnswerTimeout) : step.timeout),
      counter);
  if (step.kind == Kind::kSurvey || step.kind == Kind::kSave)
    moveHomeIntoData(host.root, spec.dataOwner());
  if (step.kind == Kind::kSurvey) return surveyForBackup(host.root, spec, restic);
  if (step.kind == Kind::kDescribe) return describeData(host.root, spec, restic);
  if (step.kind == Kind::kMark) return markSnapshot(step.snapshot, restic);
  if (step.kind == Kind::kRead || step.kind == Kind::kLoad)
    return readDump(host, spec, step, restic);
  if (step.kind == Kind::kSave) {
    CCTL_TRY(BackupFindings found, step.snapshot.is_dump
                                       ? saveDumpOf(host, spec, step, restic)
                                       : saveDataFiles(host.root, spec, step, restic, scratch));
    found.on_same_disk = isRepositoryOnDataDisk(host.root, spec);
    return found;
  }
  CCTL_CHECK(step.kind == Kind::kCreate ? restic.create() : forgetSnapshots(step.expired, restic));
  return BackupFindings();
}

class WorkerTask final : public BackupTask {
 public:
  WorkerTask(Host& host, const GenerationSpec& spec, const BackupStep& step, const Done& done)
      : scratch_(host, {spec.service, spec.index}),
        worker_(
            host.loop,
            [&] {
              const GenerationSpec current = withCurrentScripts(spec);
              return (step.isProof() ? performProofStep(host, current, step, scratch_, counter_)
                                     : performStep(host, current, step, scratch_, counter_))
                  .transform(protocol::encodeFields<BackupFindings>);
            },
            [done](const Result<std::string>& text) {
              done(text.and_then(parseJson).and_then(protocol::decodeFields<BackupFindings>));
            },
            {}) {}

  uint64_t bytesSoFar() const override { return *counter_; }

 private:
  const ByteCounter counter_ = makeSharedNumber();
  const ScratchDir scratch_;
  Worker worker_;
};

class HostBackupTools final : public BackupTools {
 public:
  explicit HostBackupTools(Host& host) : host_(host) {}

  protocol::BackupRecord read(const protocol::InstanceRef& ref) override {
    return readStorageRecord(host_.root, ref).backup;
  }

  Result<void> edit(const protocol::InstanceRef& ref, const Edit& edit) override {
    bool is_changed = false;
    CCTL_CHECK(editStorageRecord(host_.root, ref, [&](StorageRecord& record) {
      const protocol::BackupRecord before = record.backup;
      edit(record.backup);
      is_changed = record.backup != before;
    }));
    if (is_changed) host_.storage.follow(ref);
    return {};
  }

  bool hasCommand(const protocol::InstanceRef& ref) override {
    return !runsOnData(host_.root, ref).empty();
  }

  std::unique_ptr<BackupTask> start(const GenerationSpec& spec, const BackupStep& step,
                                    BackupTask::Done done) override {
    return std::make_unique<WorkerTask>(host_, spec, step, done);
  }

 private:
  Host& host_;
};

}  // namespace

std::unique_ptr<BackupTools> makeBackupTools(Host& host) {
  return std::make_unique<HostBackupTools>(host);
}

Result<InsideCommand> planInsideCommand(const Host& host, const GenerationSpec& spec,
                                        const std::vector<std::string>& argv, int main_pid) {
  CCTL_TRY(Launch launch, planOnHost(host, spec, {Purpose::kDump, argv, main_pid}));
  return InsideCommand{host.launcher(),
                       std::move(launch),
                       spec.secrets,
                       savedDirOf(host.root, spec),
                       !spec.primary_probe.empty(),
                       spec.backup->is_built_in};
}

}  // namespace cctl::shim
