#include <doctest/doctest.h>
#include "shim/backup/restic_output.h"
#include "shim/backup/secret_marks.h"
#include "shim/decide/backup_rules.h"
#include "shim/decide/proof_rules.h"

namespace cctl::shim {
namespace {

WallTime backupHour(int hours) {
  return parseTime("2026-03-01T00:00:00Z").value() + std::chrono::hours(hours);
}

BackupSnapshot completeAt(int hours, int epoch = 1) {
  return {.id = std::to_string(hours),
          .time = backupHour(hours),
          .epoch = epoch,
          .serial = hours,
          .is_complete = true};
}

TEST_CASE("backup: a member that may only have missed the epoch advises no restore") {
  const Result<int> epoch =
      epochForBackup({.record = {.epoch = 1},
                      .request = {{"db", 1}, {}},
                      .is_scheduled = true,
                      .repository_exists = true,
                      .repository_was_used = true,
                      .snapshots = {{.epoch = 2, .is_complete = true, .is_before_restore = true}},
                      .is_of_replica_set = true});
  REQUIRE_FALSE(epoch);
  CHECK(epoch.error().message.ends_with("'clusterctl data backup db' asks the other members"));
}

TEST_CASE("backups: only the data that the newest snapshot was made of is saved") {
  const BackupSnapshots snapshots{completeAt(9, 1), completeAt(5, 2)};
  const auto epoch_of = [&](const protocol::BackupRecord& record, bool force = false,
                            bool is_empty = false) {
    return epochForBackup({.record = record,
                           .request = {{"db"}, {}, force},
                           .repository_exists = true,
                           .repository_was_used = true,
                           .snapshots = snapshots,
                           .is_empty = is_empty})
        .value_or(-1);
  };
  CHECK(epoch_of({2, 5}) == 2);
  CHECK(epoch_of({3, 0}) == 3);   // restored
  CHECK(epoch_of({0, 5}) == -1);  // a replacement
  CHECK(epoch_of({1, 9}) == -1);  // a host that returns
  CHECK(epoch_of({2, 4}) == -1);  // a disk from yesterday
  CHECK(epoch_of({2, 5}, false, true) == -1);
  CHECK(epoch_of({0, 0}, true) == 3);
  CHECK(epoch_of({2, 5}, true) == 2);
}

TEST_CASE("backups: another repository must have the data's last snapshot") {
  const BackupSnapshots snapshots{completeAt(5)};
  const auto is_accepted = [&](const std::string& last) {
    return epochForBackup({.record = {.epoch = 1, .serial = 9, .last = {{last}}},
                           .request = {{"db"}, {}},
                           .repository_exists = true,
                           .snapshots = snapshots})
        .has_value();
  };
  CHECK(is_accepted("5"));
  CHECK_FALSE(is_accepted("9"));
}

TEST_CASE(
    "backups: a volume counts as emptied if it had files, unless an operator has allowed that") {
  CHECK(emptiedVolumes({.filled = {"a", "b", "spool"}, .may_be_empty = {"spool"}},
                       {"b", "new", "spool"}) == std::vector<std::string>{"b"});
}

TEST_CASE("backups: two days are kept whole, and then one snapshot a day") {
  BackupSnapshots all;
  for (int hour = 0; hour < 240; ++hour) all.push_back(completeAt(hour));
  CHECK(expiredSnapshots(all, 0).empty());
  for (const BackupSnapshot& one : expiredSnapshots(all, 5)) std::erase(all, one);
  CHECK(all.size() == 48 + 3);
  CHECK(all.front().id == "143");

  SUBCASE("a new epoch deletes nothing") {
    all.push_back(completeAt(9'000, 2));
    CHECK(expiredSnapshots(all, 5).empty());
  }
  SUBCASE("a long gap costs only one day") {
    all.push_back(completeAt(9'000));
    CHECK(all.size() - expiredSnapshots(all, 5).size() == 5);
  }
  SUBCASE("a first pass is never offered") {
    all.push_back({.id = "first", .time = backupHour(240), .epoch = 1});
    CHECK(restorableSnapshots(all, "").snapshots.back().id == "239");
    CHECK(expiredSnapshots(all, 5) == BackupSnapshots{all.back()});
  }
}

TEST_CASE("backups: one is overdue after two scheduled times, and instances stop in turn") {
  const protocol::BackupSpec spec{.cron = "@hourly", .max_stop = std::chrono::minutes(1)};
  const protocol::BackupRecord record{.since = backupHour(0),
                                      .attempted = backupHour(7) + std::chrono::minutes(5),
                                      .last = {{"a", backupHour(3)}}};
  CHECK(nextBackup(spec, 0, record) == backupHour(8));
  CHECK(nextBackup(spec, 2, record) == backupHour(8) + std::chrono::minutes(2));
  CHECK(backupOverdueAt(spec, 0, record) == backupHour(5) + kBackupResumesAfter);
}

TEST_CASE("backups: snapshots of others are ignored, and the epoch orders the rest") {
  const auto all = parseSnapshots(R"([
    {"id": "a", "time": "2026-03-01T01:00:00.123456789Z", "tags": ["epoch=2", "complete", "volume=v"]},
    {"id": "b", "time": "2026-03-01T02:00:00Z", "tags": ["epoch=1", "serial=7", "dump"]},
    {"id": "c", "time": "2026-03-01T03:00:00+01:00"}])")
                       .value();
  REQUIRE(all.size() == 2);
  CHECK(tagsOfSnapshot(all[0]) == "epoch=1,serial=7,version=,dump");
  CHECK(tagsOfSnapshot(all[1]) == "epoch=2,serial=0,version=,volume=v,complete");
  CHECK(all[1].time == backupHour(1));
  CHECK_FALSE(parseSnapshots("[7]"));
}

TEST_CASE("backups: an upgraded instance keeps its snapshots, and ignores those of a drill") {
  BackupSnapshots all{completeAt(5), completeAt(6, 2)};
  all.back().origin = "drill";
  protocol::BackupRecord record{.epoch = 1, .serial = 5};
  for (const char* origin : {"", "own", "own", ""}) {
    inheritOrigin(record, record, origin);
    CHECK(ownSnapshots(all, record) == BackupSnapshots{all.front()});
  }
  CHECK(record.origin == "own");
  protocol::BackupRecord drill;
  inheritOrigin(drill, {}, "drill");
  CHECK(ownSnapshots(all, drill) == BackupSnapshots{all.back()});
}

TEST_CASE("backups: a check is due weekly, and sooner after an interruption or a failure") {
  protocol::BackupRecord record{.since = backupHour(0), .last = {{"a"}}};
  CHECK(nextCheck({}, record) == backupHour(168));
  CHECK(nextCheck({.skips_checks = true}, record) == WallTime::max());
  CHECK(nextVerify({}, record) == WallTime::max());
  noteProofBegun(record.check, backupHour(168));
  CHECK(nextCheck({}, record) == backupHour(168) + kBackupRetriesAfter);
  noteProofEnded(record.check, fail(Code::kCorrupt, "a pack is gone"), backupHour(170));
  CHECK(nextCheck({}, record) == backupHour(194));
  CHECK(record.check.successes == 0);  // the same part is read again
  noteProofEnded(record.check, "", backupHour(200));
  CHECK(nextCheck({}, record) == backupHour(368));
  CHECK(record.check.successes == 1);
}

TEST_CASE("backups: marks show a changed secret only under the same key") {
  const TextsByName then = markSecrets("key", {{"a", "1"}, {"b", "2"}, {"gone", "3"}});
  const TextsByName now{{"a", "1"}, {"b", "4"}, {"new", "5"}};
  CHECK(changedSecrets(then, markSecrets("key", now)) == std::vector<std::string>{"b"});
  CHECK(changedSecrets(then, markSecrets("other", now)).empty());
}

TEST_CASE("backups: restic's errors") {
  const std::string fatal = "Fatal: unable to open config file: Stat: ";
  CHECK(saysRepositoryIsMissing(fatal + "The specified key does not exist."));
  CHECK_FALSE(saysRepositoryIsMissing(fatal + "The account does not exist."));
  CHECK_FALSE(saysRepositoryIsMissing(fatal + "host not found"));
  const std::string retries =
      "Save(a) returned error, retrying after 1s: full\n"
      "Save(b) returned error, retrying after 1s: full\n"
      "Save(a) returned error, retrying after 2s: full\n";
  CHECK(countFailedAttempts(retries) == 2);
  CHECK(readableResticErrors(retries + R"({"code": 1, "message": "Fatal"})") ==
        "Save(a): full\nSave(b): full\nFatal\n");
}

}  // namespace

}  // namespace cctl::shim
