#include "shim/backup/restic_output.h"

#include <charconv>
#include "base/json.h"
#include "base/split.h"
#include "protocol/define.h"

namespace cctl::shim {
namespace {

struct ListedSnapshot {
  std::string id, time;
  std::vector<std::string> tags;
};
CCTL_DESCRIBE(ListedSnapshot) { v("id", m.id), v("time", m.time), v.maybe("tags", m.tags); }

struct SkippedLine {
  std::string item;
};
CCTL_DESCRIBE(SkippedLine) { v("item", m.item); }

struct SummaryLine : SavedSnapshot {};
CCTL_DESCRIBE(SummaryLine) { v("snapshot_id", m.id), v("total_bytes_processed", m.bytes); }

void readSnapshotTag(std::string_view tag, BackupSnapshot& snapshot) {
  const std::string_view name = tag.substr(0, tag.find('='));
  const std::string_view value = tag.substr(std::min(name.size() + 1, tag.size()));
  snapshot.is_complete |= tag == kCompleteTag;
  snapshot.is_dump |= tag == "dump";
  snapshot.is_empty |= tag == "empty";
  if (name == "version") snapshot.version = value;
  if (name == "volume") snapshot.volumes.emplace_back(value);
  if ((name == "epoch" || name == "serial") && value.size() < 10)
    std::from_chars(value.begin(), value.end(), name == "epoch" ? snapshot.epoch : snapshot.serial);
}

bool hasAnyOf(std::string_view text, std::initializer_list<std::string_view> phrases) {
  return std::ranges::any_of(phrases,
                             [&](auto one) { return text.find(one) != std::string_view::npos; });
}

}  // namespace

std::string tagsOfSnapshot(const BackupSnapshot& snapshot) {
  std::string tags = fmt::format("epoch={},serial={},version={}", snapshot.epoch, snapshot.serial,
                                 snapshot.version);
  for (const std::string& volume : snapshot.volumes) tags += ",volume=" + volume;
  if (snapshot.is_dump) tags += ",dump";
  if (snapshot.is_empty) tags += ",empty";
  return snapshot.is_complete ? tags + "," + kCompleteTag : tags;
}

Result<BackupSnapshots> parseSnapshots(std::string_view output) {
  const Result<Json> json = parseJson(output);
  if (!json || !(json->is_array() || json->is_null()))
    return fail(Code::kFailed,
                "restic did not print a list of snapshots; it must be version 0.14 or newer");
  BackupSnapshots snapshots;
  for (const Json& entry : *json) {
    CCTL_TRY(const auto listed, protocol::decodeFields<ListedSnapshot>(entry));
    BackupSnapshot snapshot{listed.id};
    for (const std::string& tag : listed.tags) readSnapshotTag(tag, snapshot);
    if (snapshot.epoch <= 0) continue;
    CCTL_TRY(snapshot.time,
             parseTime(listed.time.substr(0, 19) + "Z"));  // the shim runs restic in UTC
    snapshots.push_back(std::move(snapshot));
  }
  std::ranges::stable_sort(
      snapshots, {}, [](const auto& one) { return std::tuple(one.epoch, one.serial, one.time); });
  return snapshots;
}

Result<SavedSnapshot> parseBackupSummary(std::string_view output) {
  for (const std::string_view line : splitAt(output, "\n"))
    if (const auto summary = parseJson(line).and_then(protocol::decodeFields<SummaryLine>);
        summary && !summary->id.empty())
      return SavedSnapshot{summary->id, summary->bytes};
  return fail(Code::kFailed, "restic did not name a new snapshot");
}

std::vector<std::string> parseSkippedPaths(std::string_view errors) {
  std::vector<std::string> skipped;
  for (const std::string_view line : splitAt(errors, "\n"))
    if (const auto error = parseJson(line).and_then(protocol::decodeFields<SkippedLine>))
      skipped.push_back(error->item);
  return skipped;
}

bool saysRepositoryIsMissing(std::string_view message) {
  return hasAnyOf(message, {"unable to open config file"}) &&
         hasAnyOf(message,
                  {"does not exist", "doesn't exist", "no such file", "not found", "NotFound"}) &&
         !hasAnyOf(message, {"Access Key"});
}

bool saysRepositoryIsLocked(std::string_view message) {
  return hasAnyOf(message, {"already locked", "`unlock` command"});
}

}  // namespace cctl::shim
