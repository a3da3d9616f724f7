#include "shim/backup/restic_output.h"

#include <charconv>
#include <set>

#include "base/digest.h"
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

struct StatsLine {
  uint64_t size = 0;
};
CCTL_DESCRIBE(StatsLine) { v("total_size", m.size); }

constexpr std::string_view kRetryWords = " returned error, retrying after ";

std::string textMember(const Json& json, const char* key) {
  const auto found = json.find(key);
  return found != json.end() && found->is_string() ? found->get<std::string>() : "";
}

std::string readableResticLine(std::string_view line) {
  if (const size_t at = line.find(kRetryWords); at != std::string_view::npos)
    return fmt::format("{}{}", line.substr(0, at),
                       line.substr(std::min(line.find(':', at), line.size())));
  const Result<Json> json = parseJson(line);
  if (!json || !json->is_object()) return std::string(line);
  const std::string message =
      textMember(json->contains("error") ? json->at("error") : *json, "message");
  return message.empty() ? "cannot read " + textMember(*json, "item") : message;
}

void readSnapshotTag(std::string_view tag, BackupSnapshot& snapshot) {
  const std::string_view name = tag.substr(0, tag.find('='));
  const std::string_view value = tag.substr(std::min(name.size() + 1, tag.size()));
  snapshot.is_before_restore |= tag == "before-restore";
  snapshot.is_complete |= tag == kCompleteTag || snapshot.is_before_restore;
  snapshot.is_dump |= tag == "dump";
  snapshot.is_empty |= tag == "empty";
  if (name == "origin") snapshot.origin = value;
  if (name == "former-origin") snapshot.former_origin = value;
  if (name == "space") std::from_chars(value.begin(), value.end(), snapshot.space);
  if (name.starts_with("secret."))
    snapshot.secret_marks[std::string(name.substr(name.find('.') + 1))] = value;
  if (name == "layer-databases")
    std::from_chars(value.begin(), value.end(), snapshot.layer_databases.emplace());
  if (name == "version") snapshot.version = value;
  if (name == "volume") snapshot.volumes.emplace_back(value);
  if ((name == "epoch" || name == "serial") && value.size() < 10)
    std::from_chars(value.begin(), value.end(), name == "epoch" ? snapshot.epoch : snapshot.serial);
}

bool hasAnyOf(std::string_view text, std::initializer_list<std::string_view> phrases) {
  return std::ranges::any_of(phrases, [&](auto one) { return text.contains(one); });
}

}  // namespace

std::string tagsOfSnapshot(const BackupSnapshot& snapshot) {
  std::string tags = fmt::format("epoch={},serial={},version={}", snapshot.epoch, snapshot.serial,
                                 snapshot.version);
  for (const std::string& volume : snapshot.volumes) tags += ",volume=" + volume;
  if (!snapshot.origin.empty()) tags += ",origin=" + snapshot.origin;
  if (!snapshot.former_origin.empty()) tags += ",former-origin=" + snapshot.former_origin;
  if (snapshot.space > 0) tags += fmt::format(",space={}", snapshot.space);
  for (const auto& [name, mark] : snapshot.secret_marks)
    tags += fmt::format(",secret.{}={}", name, mark);
  if (snapshot.layer_databases)
    tags += fmt::format(",layer-databases={}", *snapshot.layer_databases);
  if (snapshot.is_dump) tags += ",dump";
  if (snapshot.is_empty) tags += ",empty";
  // Whoever asks restic for the latest complete snapshot does not want this one.
  if (snapshot.is_before_restore) return tags + ",before-restore";
  return snapshot.is_complete ? tags + "," + kCompleteTag : tags;
}

Result<BackupSnapshots> parseSnapshots(std::string_view output) {
  const Result<Json> json = parseJson(output);
  if (!json || !(json->is_array() || json->is_null()))
    return fail(Code::kFailed,
                "restic did not print a list of snapshots; it must be version 0.14 or newer");
  BackupSnapshots snapshots;
  std::map<std::string, std::string> seals;  // by their tag
  for (const Json& entry : *json) {
    CCTL_TRY(const auto listed, protocol::decodeFields<ListedSnapshot>(entry));
    BackupSnapshot snapshot{listed.id};
    for (const std::string& tag : listed.tags) readSnapshotTag(tag, snapshot);
    if (listed.tags.size() == 1) seals[listed.tags.front()] = listed.id;
    if (snapshot.epoch <= 0) continue;
    CCTL_TRY(snapshot.time,
             parseTime(listed.time.substr(0, 19) + "Z"));  // the shim runs restic in UTC
    snapshots.push_back(std::move(snapshot));
  }
  for (BackupSnapshot& one : snapshots)
    if (const auto seal = seals.find(fmt::format("{}={}", kSealTag, one.shortId()));
        seal != seals.end()) {
      one.is_complete = true;
      one.seal = seal->second;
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

Result<uint64_t> parseTotalSize(std::string_view output) {
  for (const std::string_view line : splitAt(output, "\n"))
    if (const auto stats = parseJson(line).and_then(protocol::decodeFields<StatsLine>))
      return stats->size;
  return fail(Code::kFailed, "restic did not print the snapshot's size");
}

std::string readableResticErrors(std::string_view errors) {
  std::string text;
  std::set<std::string> seen;
  for (const std::string_view line : splitAt(errors, "\n")) {
    if (line.starts_with("github.com/") || line.starts_with("goroutine ")) break;
    if (line.starts_with("restic repair ") || hasAnyOf(line, {"troubleshooting"})) continue;
    if (const auto [readable, is_new] = seen.insert(readableResticLine(line)); is_new)
      text += *readable + "\n";
  }
  return text;
}

int countFailedAttempts(std::string_view errors) {
  std::map<std::string_view, int> counts;
  int last = 0;
  for (const std::string_view line : splitAt(errors, "\n"))
    if (const size_t at = line.find(kRetryWords); at != std::string_view::npos)
      last = ++counts[line.substr(0, at)];
  return last;
}

std::vector<std::string> parseDamagedPacks(std::string_view errors) {
  std::vector<std::string> packs;
  for (const std::string_view line : splitAt(errors, "\n"))
    for (const std::string_view word : splitAt(line, " "))
      if (line.starts_with("restic repair packs ") && isSha256Hex(word)) packs.emplace_back(word);
  return packs;
}

// Before 0.17, each kind of storage has its own words. Any others may be about a key or a host.
bool saysRepositoryIsMissing(std::string_view message) {
  return hasAnyOf(message, {"unable to open config file"}) &&
         hasAnyOf(message,
                  {"Fatal: repository does not exist", "/config: no such file or directory",
                   "Lstat: file does not exist", "<config/> does not exist",
                   "The specified key does not exist", "The specified bucket does not exist",
                   "The specified blob does not exist", "The specified container does not exist",
                   "BlobNotFound", "ContainerNotFound", "storage: object doesn't exist",
                   "Object Not Found", "b2_download_file_by_name: 404"});
}

bool saysPackIsDamaged(std::string_view message) {
  return hasAnyOf(message,
                  {"ID does not match", "ciphertext verification failed", "unexpected pack id"});
}

bool saysListIsPartial(std::string_view message) {
  return hasAnyOf(message, {"could not load snapshot", "failed to load snapshot", "Ignoring \""});
}

bool saysDataIsLost(std::string_view message) {
  return hasAnyOf(message, {"not found in repository", "not found in index", "> not found"});
}

bool saysRepositoryIsLocked(std::string_view message) {
  return hasAnyOf(message, {"already locked", "`unlock` command"});
}

}  // namespace cctl::shim
