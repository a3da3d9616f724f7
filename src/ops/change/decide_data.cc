#include "ops/change/decide_data.h"

#include <algorithm>

#include "base/text.h"
#include "model/core/lasting_paths.h"
#include "ops/advice/remedies_fixed.h"
#include "ops/backup/restore_plan.h"
#include "ops/data/storage_warnings.h"
#include "ops/plan/degraded_warning.h"
#include "ops/plan/ownership.h"
#include "ops/plan/recovery.h"
#include "ops/runs/work_in_progress.h"

namespace cctl::ops {

void dataIsKept(Check& c) {
  const Planned& planned = c.planned();
  if (!c.seen.plan->overlapping_files.empty())
    c.warnIfAny(fmt::format(
        "stops before its new process starts, because it has lasting files, such as {}; write "
        "`stateful: true` if they matter, or else `stateful: false`",
        c.seen.plan->overlapping_files));
  if (!planned.intent.stateful) {
    for (const DataWarning& one :
         leftDataWarnings(c.manifest(), planned.moves(), planned.snapshot.compared))
      if (!c.seen.plan->leaving_files.contains(one.id)) c.warn(one.id.text(), one.text);
    return;
  }
  for (const auto& [id, handover] : planned.intent.handovers)
    if (!handover.copies_data && !handover.restore &&
        !primaryOf(id.service, planned.intent.members.value_or(Members())))
      c.warn(id.text(),
             fmt::format("moves without its data on {}: {}", handover.from, kWhatIsLost));
}

void visitorsSeeOneData(Check& c) {
  if (!c.seen.plan->split_files.empty())
    c.protectData(fmt::format("a further instance of {} would serve its route without the files of "
                              "the first, such as {}",
                              c.wanted.service, c.seen.plan->split_files),
                  "keep one instance, or move them to a database or a bucket; if each instance may "
                  "have its own files, pass --without-data");
}

void filesMoveAlong(Check& c) {
  for (const auto& [id, files] : c.seen.plan->leaving_files)
    if (keepsFiles(c.manifest()))
      c.protectData(fmt::format("{} would move without its `shared` files, such as {}", id, files),
                    "apply `stateful: true` to take them along, or pass --without-data");
    else
      c.protectData(fmt::format("{} would move without its files, such as {}", id, files),
                    "apply `stateful: true` to take them along, or `stateful: false` if they do "
                    "not matter, or pass --without-data");
}

void filesAreKnown(Check& c) {
  for (const auto& [where, error] : c.seen.plan->uninspected) {
    const std::string finding =
        fmt::format("{} may go without files of {} on {}, which cannot be inspected: {}",
                    c.wanted.service, where.instance, where.host, error.message);
    if (c.wanted.options.skip_unreachable)
      c.waive("--skip-unreachable", finding);
    else
      c.protectData(finding, "try again, or pass --skip-unreachable", Code::kUnreachable);
  }
}

// A job would succeed on its empty directory, so nobody would notice.
void storageIsNotInherited(Check& c) {
  if (!c.wanted.from_checkout) return;
  const Manifest& manifest = c.manifest();
  const std::string text = inheritedStorageWarning(c.inventory(), manifest);
  const std::string& files = c.seen.plan->storage_edits.missed_files;
  const bool misses_files =
      !files.empty() || (manifest.isJob() && !lastingPaths(manifest.shared).empty());
  if (text.empty() || !misses_files || !c.plan.deployed.empty()) return c.warnIfAny(text);
  c.protectData(fmt::format("{} would start without {}", c.wanted.service,
                            files.empty() ? "the files of its application" : files),
                "it " + text);
}

void storageEditsKeepFiles(Check& c) {
  const StorageEdits& edits = c.seen.plan->storage_edits;
  for (const auto& [id, variable, path] : edits.empty_paths)
    c.protectData(
        fmt::format(
            "{} would start empty, because {} would lead it to {}, which has none of its files", id,
            variable, path),
        "undo that edit, or stop it, apply, and move or restore the data; --without-data goes on, "
        "and deletes nothing");
  for (const auto& [path, file] : edits.hidden)
    c.protectData(
        fmt::format("sharing {} of {} would hide the release's {}", path, c.wanted.service, file),
        "share a directory without such files, leave them out of the release, or first copy them "
        "to that path of each instance's data directory");
  for (const DroppedStorage& one : edits.dropped)
    c.warn(one.id.text(),
           fmt::format(
               "without {}, {} its files, such as {}; they stay in {}, and undoing the edit "
               "{}",
               one.edit, one.is_hidden ? "it no longer sees" : "no move takes along", one.files,
               one.directory, one.is_hidden ? "brings them back" : "protects them again"));
}

void dataKeepsItsService(Check& c) {
  if (c.plan.isGone()) c.warnIfAny(removedDataWarning(c.planned().snapshot));
  for (const auto& [former, is_same] : c.seen.plan->possible_former_names) {
    const std::string text =
        fmt::format("without the data of {}, which has left the inventory", former);
    const std::string steps = fmt::format(
        "if that is its old name, {2}carry the data over, which stops it until the last command:\n"
        "  clusterctl stop {0}/0 --yes &&\n"
        "  clusterctl data export {0}/0 --yes | clusterctl data import {1}/0 --yes &&\n"
        "  clusterctl apply {3} --yes --set {3}={4}\n"
        "to go back after a failure, undo the edit of the manifest, and start {0} again",
        former, c.wanted.service, c.wanted.stateful ? "" : "set `stateful: true`, and ",
        c.application(), c.wanted.version);
    if (!is_same)
      c.warnIfAny(fmt::format("starts {}; {}", text, steps));
    else
      c.protectData(fmt::format("{} would start {}", c.wanted.service, text),
                    steps + "\n--without-data starts it empty");
  }
}

void majorityRuns(Check& c) { c.warnIfAny(degradedWarning(c.planned())); }

void dataCanBeCopied(Check& c) {
  constexpr uint64_t kLargeCopy = 100U << 20U;  // 40 s at 20 Mbit/s
  for (const auto& [move, source, target] : c.seen.plan->copies) {
    for (const HostName& host : {move.from, move.to})
      c.require(checkDataUnused(c.planned().snapshot.compared, {move.id, host}));
    if (source.space >= kLargeCopy)
      c.warn(move.id.text(),
             fmt::format("is down while its {} of data pass through {}", humanSize(source.space),
                         c.cluster.in_master
                             ? "the master"
                             : "this machine; with CLUSTERCTL_SERVER and a token of the role "
                               "operate, 'migrate' and 'drain' copy through a master"));
    if (c.wanted.options.accept_links && !source.outside_links.empty())
      c.warn(move.id.text(), fmt::format("what these links lead to stays on {}: {}", move.from,
                                         fmt::join(source.outside_links, ", ")));
  }
  c.require(checkCopies(c.seen.plan->copies, c.wanted.options.accept_links));
}

void taskRunsWithItsSettings(Check& c) {
  if (c.manifest().isTask() && c.wanted.from_checkout && !c.wanted.hasHooks() &&
      !c.plan.plan.waves.empty())
    c.warn(c.wanted.service.str(),
           c.withDueHooks("gets its new settings, but does not run with them"));
}

void backupsAreUnderstood(Check& c) {
  const std::optional<BackupSettings>& backup = c.manifest().backup;
  if (!backup || !c.wanted.from_checkout) return;
  const auto has_backups = [&](const Placed& one) {
    const protocol::InstanceStatus* status =
        c.planned().snapshot.current(one.host, one.instance.index);
    return status != nullptr && status->backup;
  };
  if (backup->stopsInstance() && std::ranges::none_of(c.intent().instances, has_backups))
    c.warn(c.wanted.service.str(),
           fmt::format("each backup stops its instance, for up to {} besides the restart; `dump` "
                       "and `live` need no stop",
                       formatDuration(backup->max_stop)));
  if (const auto uncovered = storageWithoutBackup(c.manifest()); !uncovered.empty())
    c.warn(c.wanted.service.str(),
           fmt::format("its backups do not cover {}", fmt::join(uncovered, ", ")));
  for (const Placed& one : c.planned().intent.awaiting_restore)
    c.warn(one.instance.text(),
           fmt::format("has no data, and its repository has snapshots, so it is {}",
                       c.manifest().isReplicaSet() ? "started but not published"
                                                   : "placed but not started"));
  const ServiceHooks& hooks = c.manifest().hooks;
  if (const Intent& intent = c.planned().intent; !intent.awaiting_restore.empty() &&
                                                 !intent.canRunHooks() &&
                                                 (hooks.pre_deploy || hooks.post_deploy))
    c.warn(c.wanted.service.str(),
           c.withDueHooks("its deploy hooks are skipped, because no instance has data, and are due "
                          "after the restore"));
}

void restoreIsSafe(Check& c) {
  if (!c.wanted.restore) return;
  const BackupSnapshot& snapshot = c.wanted.restore->snapshot;
  const auto& [id, host] = c.intent().instances.front();
  const Handover& handover = c.intent().handovers.at(id);
  if (c.wanted.options.only_if_lost && hasItsData(c.planned().snapshot, id.index))
    c.refuse(Code::kRefused, fmt::format("{} was not restored: it has its data by now", id));
  c.require(checkDataUnused(c.planned().snapshot.compared, {id, host}));
  if (const auto kept = volumesKeptBy(snapshot, c.manifest());
      !kept.empty() && handover.from != host && !handover.copies_data)
    c.warn(id.text(),
           fmt::format("these volumes are not in the snapshot, and cannot be copied from {}: {}",
                       handover.from, fmt::join(kept, ", ")));
  if (c.manifest().container && handover.from != host)
    for (const std::string& path : writtenMounts(c.manifest().container->mounts))
      c.warn(id.text(),
             fmt::format("no backup has `mounts`, so it gets what {} has in {}", host, path));
  const Manifest loading = manifestForLoad(c.inventory(), c.manifest());
  for (const Port& port : loading.ports)
    if (snapshot.is_dump && (port.fixed || port.socket))
      c.warn(id.text(), fmt::format("its port {} keeps its number during the load, so clients that "
                                    "use neither a link nor a route can reach it",
                                    port.name));
}

}  // namespace cctl::ops
