#include "shim/backup/proof_steps.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/lasting_paths.h"
#include "shim/backup/coverage.h"
#include "shim/backup/restore_preparations.h"
#include "shim/backup/sandbox.h"
#include "shim/backup/scratch_instance.h"
#include "shim/backup/sqlite_check.h"
#include "shim/container/layer_scan.h"
#include "shim/data/archive.h"
#include "shim/decide/backup_rules.h"
#include "shim/host.h"
#include "shim/storage/disk_room.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/survey.h"

namespace cctl::shim {
namespace {

template <typename T>
Result<T> failureAsDamage(Result<T> result) {
  if (!result && result.error().code == Code::kFailed) result.error().code = Code::kCorrupt;
  return result;
}

Result<void> checkCanLoadInScratch(const protocol::GenerationSpec& spec) {
  if (spec.backup->load.empty())
    return fail(Code::kRefused, "the snapshot is a dump, and `backup` has no `load`");
  if (::geteuid() != 0)
    return fail(Code::kRefused,
                "only a shim that runs as root can isolate a scratch instance; bootstrap the host "
                "with `become: sudo`");
  if (!spec.sockets.empty())
    return fail(Code::kRefused, "a scratch instance cannot be passed the socket {}",
                spec.sockets.front());
  return {};
}

Result<BackupFindings> judgeLoadedCopy(const protocol::GenerationSpec& spec,
                                       const std::string& live, const std::string& copy,
                                       const LoadOutcome& outcome, WallTime taken) {
  std::string gap;
  for (const std::string& path : lastingPaths(spec.shared))
    if (gap.empty() && hasAnyFile(paths::join(live, path)) &&
        !hasAnyFile(paths::join(copy, path)) && !isOmitted(*spec.backup, "/" + path))
      gap = fmt::format(
          "the dump does not bring back the files in {}; without `dump` and `load`, a "
          "backup has all files; {}",
          path, howToOmit(*spec.backup, "/" + path));
  if (const auto scope = scopeByLoad(spec, copy, outcome, taken); scope && gap.empty())
    gap = gapBesideSqlite(*spec.backup, live, *scope);
  if (outcome.is_empty) {
    CCTL_TRY(const protocol::DataInfo empty, inspectTree(copy, SIZE_MAX));
    uint64_t space = empty.space;  // SQLite does not shrink when its rows are deleted
    for (const FoundDatabase& one : findDatabases(live)) space += one.unused_bytes;
    return BackupFindings{.is_empty = true, .space = space, .gap = gap};
  }
  return BackupFindings{.notes = notesOnUnloadedFiles(live, copy), .gap = gap};
}

Result<BackupFindings> restoreIntoScratch(const Host& host, const protocol::GenerationSpec& spec,
                                          const BackupStep& step, const ScratchDir& scratch,
                                          const ByteCounter& counter) {
  const BackupSnapshot& snapshot = step.snapshot;
  const Deadline deadline = Deadline::in(step.timeout);
  const std::string data = paths::dataDir(host.root, spec.service, spec.index);
  Restic restic(host.root, spec.backup->repository, deadline, counter);
  if (snapshot.is_dump) CCTL_CHECK(checkCanLoadInScratch(spec));
  CCTL_TRY(const uint64_t size, failureAsDamage(restoredSizeOf(restic, snapshot)));
  const uint64_t loaded = snapshot.space > 0 ? snapshot.space : size;
  CCTL_CHECK(checkRoomFor(snapshot.is_dump ? size + loaded : size, {data}));
  restic.keepRoomIn(data);
  CCTL_TRY(const Fd dir, scratch.open());
  if (!snapshot.is_dump) {
    CCTL_CHECK(failureAsDamage(restic.restoreFiles(snapshot.id, "", pathBelow(dir, "files"))));
    constexpr uint64_t kMostTransientBytes = 4096;
    const auto has_no_data = [](const auto& file) {
      return file.second == 0 || isTransientFile(file.first);
    };
    CCTL_TRY(const auto unchecked, checkDatabases(scratch, "files/data", deadline));
    return BackupFindings{
        .is_empty = size <= kMostTransientBytes &&
                    std::ranges::all_of(filesOfLayer(pathBelow(dir, "files")), has_no_data),
        .notes = unchecked};
  }
  CCTL_TRY(const Fd dump, openFile(pathBelow(dir, "dump"), O_WRONLY | O_CREAT, 0600));
  CCTL_CHECK(failureAsDamage(restic.writeDump(snapshot.id, dump)));
  CCTL_CHECK(runInSandbox(host.root, spec, dir, [&](const std::string& inside) -> Result<void> {
    CCTL_TRY(const LoadOutcome outcome,
             loadIntoScratchInstance(host, spec, inside + "/dump", deadline, counter));
    return replaceFile(inside + "/outcome", encodeLoadOutcome(outcome), 0600);
  }));
  CCTL_TRY(const LoadOutcome outcome,
           readFile(pathBelow(dir, "outcome")).and_then(decodeLoadOutcome));
  return judgeLoadedCopy(spec, withoutLinks(savedDirOf(host.root, spec)),
                         pathBelow(dir, "data/" + spec.backup->volume), outcome, snapshot.time);
}

std::string findGapOfData(const std::string& root, const protocol::GenerationSpec& spec) {
  const auto data = inspectTree(withoutLinks(savedDirOf(root, spec)), SIZE_MAX);
  return gapOfSnapshot(root, spec, data.value_or(protocol::DataInfo()));
}

Result<BackupFindings> discardDamaged(const Restic& restic, const BackupSnapshots& all,
                                      const BackupSnapshot& lineage) {
  BackupFindings found;
  BackupSnapshots own;
  std::vector<std::string> others;
  for (const BackupSnapshot& one : all) {
    CCTL_TRY(const bool is_whole, restic.isWhole(one.id));
    if (is_whole) continue;
    if (!isOfOrigin(one, lineage.origin, lineage.former_origin)) {
      others.push_back(one.shortId());
      continue;
    }
    own.push_back(one);
    found.notes.push_back(fmt::format("snapshot {} of {} had lost data, and was removed",
                                      one.shortId(), formatTime(one.time)));
  }
  if (!others.empty())
    return fail(Code::kCorrupt,
                "snapshots of another cluster have lost data; remove them with 'restic forget {}', "
                "and repeat the repair",
                fmt::join(others, " "));
  if (!own.empty()) CCTL_CHECK(restic.forget(own));
  return found;
}

}  // namespace

Result<BackupFindings> performProofStep(const Host& host, const protocol::GenerationSpec& spec,
                                        const BackupStep& step, const ScratchDir& scratch,
                                        const ByteCounter& counter) {
  using Kind = BackupStep::Kind;
  if (step.kind == Kind::kVerify) {
    Result<BackupFindings> found = restoreIntoScratch(host, spec, step, scratch, counter);
    std::ignore = scratch.remove();  // its destructor tries again
    if (found && found->gap.empty()) found->gap = findGapOfData(host.root, spec);
    return found;
  }
  CCTL_TRY(BackupSnapshots all,
           Restic(host.root, spec.backup->repository, Deadline::in(Restic::kAnswerTimeout)).list());
  const Restic restic(host.root, spec.backup->repository, Deadline::in(step.timeout), counter);
  if (step.kind == Kind::kDiscard) return discardDamaged(restic, all, step.snapshot);
  CCTL_CHECK(
      failureAsDamage(step.kind == Kind::kReindex ? restic.reindex() : restic.check(step.round)));
  std::erase_if(all, [&](const BackupSnapshot& one) {
    return !one.is_complete || !isOfOrigin(one, step.snapshot.origin, step.snapshot.former_origin);
  });
  return all.empty() ? BackupFindings() : BackupFindings{.snapshots = {all.back()}};
}

}  // namespace cctl::shim
