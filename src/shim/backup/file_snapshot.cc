#include "shim/backup/file_snapshot.h"

#include <sys/stat.h>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/utf8.h"
#include "protocol/generation_spec.h"
#include "shim/backup/coverage.h"
#include "shim/backup/mapped_files.h"
#include "shim/backup/sqlite_copy.h"
#include "shim/backup/sqlite_jail.h"
#include "shim/container/layer_scan.h"
#include "shim/storage/survey.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostCopiedDatabases = 2'000;  // their journals must fit into restic's arguments
constexpr size_t kMostBlockedNotes = 8;

struct DatabaseToSave {
  std::string path;
  Result<void> copied = fail(Code::kFailed, "there are too many databases");
  std::string stamp{};
};

// Differs after each change of the files that restic reads for it. Empty if it is gone.
std::string stampOfDatabase(const std::string& data, const DatabaseToSave& database) {
  std::string stamp;
  for (const std::string suffix : kDatabaseSuffixes)
    if (struct stat info{};
        (suffix.empty() || !database.copied) &&
        ::lstat(fmt::format("{}{}{}", data, database.path, suffix).c_str(), &info) == 0 &&
        info.st_size > 0)
      stamp += fmt::format("{} {} {}.{};", info.st_ino, info.st_size, info.st_mtim.tv_sec,
                           info.st_mtim.tv_nsec);
  return stamp;
}

class FilePass {
 public:
  FilePass(const std::string& root, const protocol::GenerationSpec& spec, const BackupStep& step,
           const Restic& restic)
      : instance_dir_(paths::instanceDir(root, spec.service, spec.index)),
        data_(savedDirOf(root, spec)),
        backup_(*spec.backup),
        step_(step),
        restic_(restic) {}

  Result<void> findDatabases() {
    CCTL_TRY(const FoundDatabases found, findAllDatabases(data_));
    for (const FoundDatabase& one : found)
      if (!isOmitted(backup_, one.path)) databases_.push_back({one.path});
    return {};
  }

  // Before restic reads any upload, so that no row names a file that the snapshot lacks.
  void copyDatabases(const ScratchDir& scratch) {
    const Result<void> prepared = databases_.empty() ? Result<void>() : prepareForSqlite();
    for (size_t i = 0; i < std::min(databases_.size(), kMostCopiedDatabases); ++i) {
      DatabaseToSave& one = databases_[i];
      const DatabaseCopy copy =
          prepared ? coverWithCopy(data_, one.path, scratch, deadline_) : DatabaseCopy{prepared};
      one.copied = copy.covered;
      if (copy.has_blocked_writers && notes_.size() < kMostBlockedNotes)
        notes_.push_back(fmt::format(
            "the backup had to block the writes to the database {}, which then fail unless they "
            "have a busy timeout; to avoid that, put it into WAL mode: `pragma journal_mode = wal`",
            printable(one.path.substr(1))));
    }
  }

  Result<BackupFindings> save() {
    for (DatabaseToSave& one : databases_) one.stamp = stampOfDatabase(data_, one);
    BackupSnapshot snapshot = step_.snapshot;
    snapshot.is_empty = snapshot.is_empty && !hasAnyFile(data_);  // Redis writes at the stop
    CCTL_TRY(const SavedSnapshot saved,
             restic_.saveFiles(instance_dir_, snapshot, step_.rereads, excludedPaths()));
    return BackupFindings{
        .saved = saved.id, .bytes = saved.bytes, .notes = notes_, .gap = findChangedDatabase()};
  }

 private:
  // SQLite would apply an old journal to whatever takes the place of its database.
  std::vector<std::string> excludedPaths() const {
    std::vector<std::string> excluded;
    const auto add_journals = [&](const std::string& path) {
      for (const char* suffix : {"-wal", "-shm", "-journal"}) excluded.push_back(path + suffix);
    };
    for (const std::string& path : backup_.omit) {
      excluded.push_back("/" + path);
      if (!isDirectory(paths::join(data_, path))) add_journals("/" + path);
    }
    for (const DatabaseToSave& one : databases_)
      if (one.copied) add_journals(one.path);
    return excluded;
  }

  std::string findChangedDatabase() const {
    for (const DatabaseToSave& one : databases_)
      if (const std::string now = stampOfDatabase(data_, one); now != one.stamp && !now.empty())
        return fmt::format(
            "the database {} changed while it was saved, and may be damaged in the snapshot; {}; "
            "{}",
            printable(one.path.substr(1)),
            one.copied ? "the service has replaced its file"
                       : "it could not be copied first: " + one.copied.error().message,
            howToOmit(backup_, one.path));
    return "";
  }

  const std::string instance_dir_, data_;
  const protocol::BackupSpec& backup_;
  const BackupStep& step_;
  const Restic& restic_;
  const Deadline deadline_ = Deadline::in(step_.timeout);
  std::vector<DatabaseToSave> databases_;
  std::vector<std::string> notes_;
};

}  // namespace

// A file that is unmapped before the stop must also be read again, so it is touched at each stage.
Result<BackupFindings> saveDataFiles(const std::string& root, const protocol::GenerationSpec& spec,
                                     const BackupStep& step, const Restic& restic,
                                     const ScratchDir& scratch) {
  const std::string data = savedDirOf(root, spec);
  touchMappedFiles(data, step.is_second_pass ? step.snapshot.time : WallTime::max());
  FilePass pass(root, spec, step, restic);
  if (!step.is_second_pass && spec.backup->max_stop > Millis(0)) {
    Result<BackupFindings> first = pass.save();
    touchMappedFiles(data);
    return first;
  }
  CCTL_CHECK(pass.findDatabases());
  if (step.is_second_pass)
    if (Result<BackupFindings> plain = pass.save(); !plain || plain->gap.empty()) return plain;
  pass.copyDatabases(scratch);
  return pass.save();
}

}  // namespace cctl::shim
