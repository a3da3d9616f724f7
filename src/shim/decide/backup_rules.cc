#include "shim/decide/backup_rules.h"

#include <algorithm>
#include <functional>
#include <set>
#include "shim/decide/job_plan.h"

namespace cctl::shim {
namespace {

// With a time zone that the host has lost, backups are due at the wrong hour, but still due.
WallTime backupTimeAfter(const protocol::BackupSpec& spec, int index, WallTime after) {
  const Millis turn =
      spec.max_stop > Millis(0) ? index * std::max(spec.max_stop, Millis(60'000)) : Millis(0);
  return nextJobRun({spec.cron, spec.time_zone}, after - turn)
             .value_or(after + std::chrono::days(1)) +
         turn;
}

const BackupSnapshot* newestComplete(const BackupSnapshots& snapshots) {
  const auto found =
      std::find_if(snapshots.rbegin(), snapshots.rend(), std::mem_fn(&BackupSnapshot::is_complete));
  return found == snapshots.rend() ? nullptr : &*found;
}

// Empty if the data continues what `newest` has saved.
std::string whyNotSuccessor(const BackupQuestion& question, const BackupSnapshot& newest) {
  const protocol::BackupRecord& record = question.record;
  if (record.epoch == 0) return "its data has replaced the data of its snapshots";
  // Epochs of two repositories cannot be compared. One that was only moved has the same snapshots.
  if (!question.repository_was_used && (!record.last || record.last->snapshot != newest.shortId()))
    return "its repository has changed, and the snapshots there may be of other data";
  if (record.epoch < newest.epoch && newest.is_before_restore)
    return "it may have half of an interrupted restore";
  const int serial = question.is_of_replica_set ? newest.serial : record.serial;
  if (std::pair(record.epoch, serial) < std::pair(newest.epoch, newest.serial))
    return "its data is an outdated copy, because a newer one was backed up since";
  const std::vector<std::string> emptied = emptiedVolumes(record, question.empty_volumes);
  if ((question.is_empty && !newest.is_empty) || (!emptied.empty() && emptied.front().empty()))
    return "all of its files are gone";
  return emptied.empty() ? "" : fmt::format("the files of its volume {} are gone", emptied.front());
}

}  // namespace

WallTime nextBackup(const protocol::BackupSpec& spec, int index,
                    const protocol::BackupRecord& record) {
  return std::min(backupTimeAfter(spec, index, std::max(record.since, record.attempted)),
                  record.retry_at.value_or(WallTime::max()));
}

WallTime backupOverdueAt(const protocol::BackupSpec& spec, int index,
                         const protocol::BackupRecord& record) {
  const WallTime last = record.last ? record.last->at + record.last->took : record.since;
  return backupTimeAfter(spec, index, backupTimeAfter(spec, index, last)) + kBackupResumesAfter;
}

bool isOfOrigin(const BackupSnapshot& snapshot, const std::string& origin,
                const std::string& former_origin) {
  return snapshot.origin == origin || originName(snapshot.origin) == former_origin;
}

BackupSnapshots ownSnapshots(BackupSnapshots all, const protocol::BackupRecord& record) {
  std::erase_if(all, [&](const BackupSnapshot& one) {
    return !isOfOrigin(one, record.origin, record.former_origin);
  });
  return all;
}

void inheritOrigin(protocol::BackupRecord& record, const protocol::BackupRecord& before,
                   const std::string& origin) {
  const bool is_new = !origin.empty() && origin != before.origin;
  record.former_origin =
      is_new && before.serial > 0 ? originName(before.origin) : before.former_origin;
  record.origin = is_new ? origin : before.origin;
}

Result<int> epochForBackup(const BackupQuestion& question) {
  const auto& [service, index] = question.request.instance;
  const std::string name =
      question.is_of_replica_set ? service : fmt::format("{}/{}", service, index);
  const bool force = question.request.force;
  if (!question.repository_exists && question.repository_was_used && !force)
    return fail(Code::kRefused,
                "its repository has vanished; bring it back, or move its remains aside and create "
                "a new one with 'clusterctl data backup {} --force'",
                name);
  if (!question.repository_exists && question.is_scheduled)
    return fail(Code::kRefused,
                "its repository does not exist; 'clusterctl data backup {}' creates it", name);
  const BackupSnapshots own = ownSnapshots(question.snapshots, question.record);
  const BackupSnapshot* newest = newestComplete(own);
  // Only a restore or --force joins the repository of another cluster, which may be a lost one.
  const bool is_stranger =
      newest == nullptr && (question.record.epoch == 0 || !question.repository_was_used);
  if (is_stranger) newest = newestComplete(question.snapshots);
  if (newest == nullptr) return std::max(1, question.record.epoch);
  const std::string why =
      is_stranger && !newest->origin.empty()
          ? "its repository has only the snapshots of another cluster of this name"
          : whyNotSuccessor(question, *newest);
  if (why.empty()) return question.record.epoch;
  const bool protects_nothing = question.record.epoch == 0 &&
                                std::ranges::all_of(question.snapshots, &BackupSnapshot::is_empty);
  if (force || protects_nothing) return std::max(newest->epoch, question.record.epoch) + 1;
  if (question.is_of_replica_set && question.is_scheduled)
    return fail(Code::kRefused,
                "it cannot tell whether its data continues the snapshots; 'clusterctl data backup "
                "{}' asks the other members",
                name);
  return fail(
      Code::kRefused,
      "{0}; 'clusterctl data restore {1}{3}' brings back the data of {2}, and 'clusterctl data "
      "backup {1} --force' goes on with the present data",
      why, name, formatTime(newest->time),
      newest->is_before_restore ? " --snapshot " + newest->shortId() : "");
}

int lastSerial(const BackupSnapshots& snapshots, int epoch) {
  int serial = 0;
  for (const BackupSnapshot& one : snapshots)
    if (one.epoch == epoch) serial = std::max(serial, one.serial);
  return serial;
}

protocol::BackupLineage lineageOf(const protocol::BackupRecord& record) {
  return {record.epoch, record.repository, record.origin, record.former_origin};
}

void adoptLineage(protocol::BackupRecord& record, const protocol::BackupLineage& lineage) {
  record.epoch = lineage.epoch;
  record.serial = std::max(record.serial, 1);  // the replica set has snapshots under this origin
  record.repository = lineage.repository;
  record.origin = lineage.origin;
  record.former_origin = lineage.former_origin;
  if (!record.failure.empty()) record.retry_at = WallTime();
}

std::vector<std::string> emptiedVolumes(const protocol::BackupRecord& record,
                                        std::vector<std::string> empty) {
  std::erase_if(empty, [&](const std::string& name) {
    return std::ranges::count(record.filled, name) == 0 ||
           std::ranges::count(record.may_be_empty, name) > 0;
  });
  return empty;
}

void dropEpoch(protocol::BackupRecord& record) {
  if (std::exchange(record.epoch, 0) == 0) return;
  record.proven.clear();
  record.retry_at = WallTime();
}

BackupSnapshots expiredSnapshots(const BackupSnapshots& snapshots, int keep_days) {
  struct Epoch {
    WallTime newest;
    std::set<std::chrono::sys_days> days{};
  };
  BackupSnapshots expired;
  std::map<int, Epoch> epochs;
  for (auto one = snapshots.rbegin(); keep_days > 0 && one != snapshots.rend(); ++one) {
    if (one->is_complete) {
      Epoch& epoch = epochs.try_emplace(one->epoch, Epoch{one->time}).first->second;
      const bool is_last_of_day =
          epoch.days.insert(std::chrono::floor<std::chrono::days>(one->time)).second;
      if (one->time > epoch.newest - std::chrono::days(2) ||
          (is_last_of_day && std::ssize(epoch.days) <= keep_days))
        continue;
    }
    expired.push_back(*one);
  }
  return expired;
}

protocol::SnapshotList restorableSnapshots(BackupSnapshots snapshots, const std::string& id) {
  const int epoch = snapshots.empty() ? 0 : snapshots.back().epoch;
  std::erase_if(snapshots,
                [&](const auto& one) { return !one.is_complete || !one.id.starts_with(id); });
  // The newest of each origin is always listed. Only such a one can be chosen, and needs its marks.
  protocol::SnapshotList list{.epoch = epoch};
  std::set<std::string> origins;
  for (auto one = snapshots.rbegin(); one != snapshots.rend(); ++one) {
    const bool is_newest =
        (!one->is_before_restore || !id.empty()) && origins.insert(one->origin).second;
    if (!is_newest) one->secret_marks.clear();
    if (is_newest || list.snapshots.size() < protocol::SnapshotList::kMost)
      list.snapshots.push_back(std::move(*one));
  }
  std::ranges::reverse(list.snapshots);
  return list;
}

}  // namespace cctl::shim
