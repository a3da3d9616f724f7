#include "shim/backup/restic.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>
#include <algorithm>
#include <nlohmann/json.hpp>
#include "base/digest.h"
#include "base/file.h"
#include "base/json.h"
#include "model/core/host_paths.h"
#include "shim/backup/error_lines.h"
#include "shim/launch/tool_plans.h"
#include "shim/os/programs.h"
#include "shim/runs/run_input.h"
#include "shim/storage/disk_room.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

constexpr Millis kResticLockPatience{300'000};  // for another's `check` or `prune`
constexpr int kResticLockPollMillis = 5'000;
constexpr int kCheckedParts = 12;

// restic repeats a request for up to 15 minutes. That is worth it only after long work.
Result<void> checkProgress(const BlockingProcess& restic, SteadyTime began) {
  constexpr int kLeastAttempts = 4;
  const auto minutes = (SystemClock().steady() - began) / std::chrono::minutes(1);
  if (countFailedAttempts(restic.keptErrors()) < kLeastAttempts + minutes) return {};
  return fail(Code::kFailed, "{} keeps failing{}", restic.name(), restic.lastWords());
}

// With one host name, a snapshot after a move still finds its parent.
std::vector<std::string> backupWords(const BackupSnapshot& snapshot,
                                     std::vector<std::string> source) {
  source.insert(source.begin(), {"backup", "--json", "--quiet", "--host", "clusterctl", "--tag",
                                 tagsOfSnapshot(snapshot)});
  return source;
}

std::string literalPattern(std::string_view path) {
  std::string pattern;
  for (const char letter : path) {
    if (std::string_view("\\[]*?").contains(letter)) pattern += '\\';
    pattern += letter;
  }
  return pattern;
}

Result<std::string> contentsOf(const Fd& file) {
  if (::lseek(file.get(), 0, SEEK_SET) != 0) return failErrno(errno, "cannot read restic's output");
  return readAll(file.get(), 1U << 30);
}

// restic 0.14 does not say why it has skipped a file. A journal may already be there again.
bool hasVanishedSince(const std::string& path, time_t since) {
  struct statx info{};
  if (::statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, STATX_BTIME | STATX_CTIME, &info) != 0)
    return errno == ENOENT;
  const statx_timestamp made = (info.stx_mask & STATX_BTIME) != 0 ? info.stx_btime : info.stx_ctime;
  return made.tv_sec >= since && (::access(path.c_str(), R_OK) == 0 || errno == ENOENT);
}

// A snapshot is whole also without the files that were deleted while it was made.
Result<void> checkAllSaved(const BlockingProcess& restic, const std::string& cwd, time_t began) {
  constexpr int kSkippedFiles = 3;
  const std::vector<std::string> skipped =
      parseSkippedPaths(restic.exitedWith(kSkippedFiles) ? restic.allErrors() : "");
  if (skipped.empty()) return restic.outcome();
  for (const std::string& item : skipped) {
    const std::string path = item.starts_with('/') ? item : paths::join(cwd, item);
    // JSON cannot spell every name, and a misspelled one would seem to be gone.
    if (!path.starts_with(cwd) || path.contains("\uFFFD") || !hasVanishedSince(path, began))
      return fail(Code::kFailed, "restic cannot read {}", path);
  }
  return {};
}

uint64_t bytesMovedBy(int pid, std::string_view line) {
  const std::string text = readFile(fmt::format("/proc/{}/io", pid)).value_or("");
  const size_t at = text.find(line);
  return at == std::string::npos ? 0 : std::strtoull(text.c_str() + at + line.size(), nullptr, 10);
}

}  // namespace

Restic::Restic(const std::string& root, Repository repository, Deadline deadline,
               ByteCounter counter)
    : repository_(std::move(repository)), deadline_(deadline), counter_(std::move(counter)) {
  repository_.env["RESTIC_REPOSITORY"] = repository_.url;
  repository_.env["TZ"] = "UTC";
  repository_.env.try_emplace("RESTIC_CACHE_DIR", paths::resticCacheDir(root));
}

Result<std::unique_ptr<BlockingProcess>> Restic::start(const Words& arguments,
                                                       const Streams& streams,
                                                       const std::string& cwd) const {
  Launch launch = planRestic(arguments, repository_.env);
  if (launch.path.empty())
    return fail(Code::kFailed, "restic is not installed on this host; install the package restic");
  launch.cwd = cwd;
  CCTL_TRY(auto restic, BlockingProcess::start("restic " + arguments.front(), Launcher(), launch,
                                               streams, repository_.secrets));
  restic->translateErrors(readableResticErrors);
  restic->guard([this, process = restic.get(), began = SystemClock().steady()]() -> Result<void> {
    if (!guarded_dir_.empty()) CCTL_CHECK(checkNotFull(guarded_dir_));
    return checkProgress(*process, began);
  });
  return restic;
}

Result<std::string> Restic::run(const Words& arguments, const char* counted) const {
  CCTL_TRY(const Fd output, makeInputFile(""));
  CCTL_TRY(const auto restic, start(arguments, {.out = output.get()}));
  CCTL_CHECK(restic->wait(deadline_, [&](int pid) {
    if (counted != nullptr) *counter_ = bytesMovedBy(pid, counted);
  }));
  return contentsOf(output);
}

Result<std::string> Restic::pastStaleLocks(const std::function<Result<std::string>()>& attempt,
                                           Millis patience) const {
  const Deadline end = Deadline::in(patience);
  for (bool is_first = true;; is_first = false) {
    Result<std::string> result = attempt();
    if (result || !saysRepositoryIsLocked(result.error().message)) return result;
    if (!is_first) {
      if (end.passed() || deadline_.time() < Deadline::in(Millis(2 * kResticLockPollMillis)).time())
        return fail(Code::kConflict, "{}", result.error().message);
      ::poll(nullptr, 0, kResticLockPollMillis);
    }
    CCTL_CHECK(run({"unlock"}));
  }
}

// A snapshot can also vanish while it is listed, hence the second attempt.
Result<BackupSnapshots> Restic::list(const std::string& wanted) const {
  const auto is_wanted = [&](const BackupSnapshot& one) {
    return !wanted.empty() && one.id.starts_with(wanted);
  };
  for (bool is_first = true;; is_first = false) {
    CCTL_TRY(const Fd output, makeInputFile(""));
    CCTL_TRY(const auto restic, start({"snapshots", "--json", "--no-lock"}, {.out = output.get()}));
    Result<void> ended = restic->wait(deadline_);
    if (!ended && saysRepositoryIsMissing(readableResticErrors(restic->keptErrors())))
      ended.error().code = Code::kNotFound;
    if (!ended && is_first && ended.error().message.contains("Load(<snapshot/")) continue;
    CCTL_CHECK(ended);
    CCTL_TRY(BackupSnapshots all, contentsOf(output).and_then(parseSnapshots));
    if (!saysListIsPartial(restic->keptErrors()) || std::ranges::any_of(all, is_wanted)) return all;
    if (!is_first)
      return fail(Code::kFailed, "restic could not list all snapshots{}", restic->lastWords());
  }
}

Result<std::string> Restic::markKey() const {
  CCTL_TRY(Json config, run({"cat", "config", "--no-lock", "--quiet"}).and_then(parseJson));
  if (!config.contains("id"))
    return fail(Code::kFailed, "restic did not print the repository's ID");
  return sha256Hex(dumpJson(config["id"]) + dumpJson(config["chunker_polynomial"]));
}

Result<uint64_t> Restic::sizeOf(const std::string& id) const {
  return run({"stats", "--json", "--no-lock", id}).and_then(parseTotalSize);
}

bool Restic::restoresHoles() const {
  return run({"restore", "--help"}).value_or("").contains("--sparse");
}

Result<void> Restic::create() const {
  CCTL_CHECK(run({"init"}));
  return {};
}

Result<SavedSnapshot> Restic::saveFiles(const std::string& instance_dir,
                                        const BackupSnapshot& snapshot, bool rereads,
                                        const std::vector<std::string>& excluded) const {
  Words words = backupWords(snapshot, {"--exclude", std::string(paths::kOwnEntryPrefix) + "*",
                                       "--exclude", "lost+found", "data"});
  if (rereads) words.emplace_back("--force");
  const std::string data = withoutLinks(instance_dir) + "/data";
  for (const std::string& path : excluded)
    words.push_back("--exclude=" + literalPattern(data + path) +
                    (isDirectory(data + path) ? "/*" : ""));
  const auto attempt = [&]() -> Result<std::string> {
    const time_t began = ::time(nullptr);
    CCTL_TRY(const Fd output, makeInputFile(""));
    CCTL_TRY(const auto restic, start(words, {.out = output.get()}, instance_dir));
    if (!restic->wait(deadline_, [&](int pid) { *counter_ = bytesMovedBy(pid, "rchar:"); }))
      CCTL_CHECK(checkAllSaved(*restic, withoutLinks(instance_dir), began));
    return contentsOf(output);
  };
  return pastStaleLocks(attempt, kResticLockPatience).and_then(parseBackupSummary);
}

// restic itself holds the writing end of its input. So only shutdown(2) ends that, and the death of
// this process never looks like the end of the dump.
Result<std::string> Restic::pipeDump(const InsideCommand& dump, const Words& arguments) const {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return failErrno(errno, "socketpair");
  const Fd ours(ends[0]);
  const Fd theirs(ends[1]);
  ::fcntl(ours.get(), F_SETFL, O_NONBLOCK);
  CCTL_TRY(const Fd output, makeInputFile(""));
  CCTL_TRY(const auto restic,
           start(arguments, {.in = theirs.get(), .out = output.get(), .passed = {ours.get()}}));
  CCTL_TRY(PipeEnds pipe, makePipe());
  CCTL_TRY(const auto writer, BlockingProcess::start("dump", dump.launcher, dump.launch,
                                                     {.out = pipe.write.get()}, dump.secrets));
  pipe.write.reset();
  const Fd dumped = std::move(pipe.read);  // is closed first, so that the dump can end by itself
  CCTL_TRY(const uint64_t bytes,
           relayAll({*writer, dumped.get(), *restic, ours.get()}, deadline_, counter_));
  if (bytes == 0) return fail(Code::kFailed, "dump wrote nothing to its standard output");
  ::shutdown(ours.get(), SHUT_WR);
  CCTL_CHECK(restic->wait(deadline_));
  return contentsOf(output);
}

Result<SavedSnapshot> Restic::saveDump(const InsideCommand& dump,
                                       const BackupSnapshot& snapshot) const {
  const Words words = backupWords(snapshot, {"--stdin", "--stdin-filename", "dump"});
  CCTL_TRY(const SavedSnapshot saved,
           pastStaleLocks([&] { return pipeDump(dump, words); }, kResticLockPatience)
               .and_then(parseBackupSummary));
  return SavedSnapshot{saved.id, *counter_};
}

Result<void> Restic::markComplete(const std::string& id) const {
  CCTL_CHECK(pastStaleLocks([&] { return run({"tag", "--add", kCompleteTag, id}); }));
  return {};
}

// With its date, it is never the `latest` snapshot.
Result<void> Restic::seal(const BackupSnapshot& snapshot) const {
  const Words words{"backup",
                    "--quiet",
                    "--host",
                    "clusterctl",
                    "--stdin",
                    "--stdin-filename",
                    "seal",
                    "--time",
                    "2000-01-01 00:00:00",
                    "--tag",
                    fmt::format("{}={}", kSealTag, snapshot.shortId())};
  const auto attempt = [&]() -> Result<std::string> {
    CCTL_TRY(const Fd input, makeInputFile(snapshot.id));
    CCTL_TRY(const auto restic, start(words, {.in = input.get()}));
    CCTL_CHECK(restic->wait(deadline_));
    return "";
  };
  CCTL_CHECK(pastStaleLocks(attempt, kResticLockPatience));
  return {};
}

// Its lock would stop all backups. Without one, another writer can cause an error that is gone at
// the second attempt.
Result<void> Restic::check(int round) const {
  const Words words{
      "check", "--quiet", "--no-lock", "--no-cache",
      fmt::format("--read-data-subset={}/{}", round % kCheckedParts + 1, kCheckedParts)};
  if (!run(words, "rchar:")) CCTL_CHECK(run(words, "rchar:"));
  return {};
}

Result<void> Restic::reindex() const {
  const bool has_repair = run({"repair", "index", "--help"}).has_value();  // since 0.16
  Words words = has_repair ? Words{"repair", "index"} : Words{"rebuild-index"};
  CCTL_CHECK(pastStaleLocks([&] { return run(words); }));
  CCTL_TRY(auto restic, start({"check", "--quiet", "--no-lock", "--no-cache", "--read-data"}, {}));
  if (restic->wait(deadline_, [&](int pid) { *counter_ = bytesMovedBy(pid, "rchar:"); })) return {};
  const std::string errors = restic->keptErrors();
  const Words packs = parseDamagedPacks(errors);
  if (packs.empty() && saysPackIsDamaged(errors))
    return fail(Code::kFailed,
                "this restic cannot repair a damaged pack; move each such file out of the "
                "repository's directory `data`, and repeat the repair{}",
                restic->lastWords());
  if (packs.empty()) return {};
  words = {"repair", "packs"};
  words.append_range(packs);
  // It leaves a copy of each pack in its working directory.
  CCTL_TRY(restic, start(words, {}, repository_.env.at("RESTIC_CACHE_DIR")));
  return restic->wait(deadline_);
}

Result<bool> Restic::isWhole(const std::string& id) const {
  const auto stats = run({"stats", "--json", "--no-lock", "--mode", "raw-data", id});
  if (!stats && !saysDataIsLost(stats.error().message)) return fail(stats.error());
  return stats.has_value();
}

// A first pass shares nearly all of its data with the second, so it is not worth a prune.
Result<void> Restic::forget(const BackupSnapshots& snapshots) const {
  Words words{"forget", "--quiet"};
  if (std::ranges::any_of(snapshots, &BackupSnapshot::is_complete)) words.emplace_back("--prune");
  for (const BackupSnapshot& one : snapshots) {
    words.push_back(one.id);
    if (!one.seal.empty()) words.push_back(one.seal);
  }
  CCTL_CHECK(pastStaleLocks([&] { return run(words); }));
  return {};
}

Result<void> Restic::restoreFiles(const std::string& id, const std::string& volume,
                                  const std::string& target) const {
  Words words{"restore", "--no-lock", "--quiet", "--verify", "--target", target, id};
  if (restoresHoles()) words.emplace_back("--sparse");
  if (!volume.empty()) words.insert(words.end(), {"--include", "/data/" + volume});
  CCTL_CHECK(run(words, "wchar:"));
  return {};
}

Result<void> Restic::writeDump(const std::string& id, const Fd& file) const {
  CCTL_TRY(const auto restic,
           start({"dump", "--no-lock", "--quiet", id, "/dump"}, {.out = file.get()}));
  return restic->wait(deadline_, [&](int pid) { *counter_ = bytesMovedBy(pid, "wchar:"); });
}

Result<std::vector<std::string>> Restic::loadDump(const std::string& id,
                                                  const InsideCommand& load) const {
  CCTL_TRY(PipeEnds pipe, makePipe());
  CCTL_TRY(const auto restic,
           start({"dump", "--no-lock", "--quiet", id, "/dump"}, {.out = pipe.write.get()}));
  pipe.write.reset();
  return feedLoad(*restic, pipe.read, load, deadline_, counter_);
}

Result<std::vector<std::string>> feedLoad(BlockingProcess& writer, const Fd& pipe,
                                          const InsideCommand& load, Deadline deadline,
                                          const ByteCounter& counter) {
  CCTL_TRY(InputEnds input, openInputPipe(load.launch.user));
  CCTL_TRY(const auto reader, BlockingProcess::start("load", load.launcher, load.launch,
                                                     {.in = input.command.get()}, load.secrets));
  reader->guard([&] { return checkNotFull(load.data_dir); });
  Result<void> fed = relayAll({writer, pipe.get(), *reader, input.shim.get()}, deadline, counter)
                         .and_then([&](uint64_t /*bytes*/) {
                           input.shim.reset();
                           return reader->wait(deadline);
                         });
  if (!fed && load.may_decline && reader->exitedWith(EX_TEMPFAIL))
    fed.error().code = Code::kRolledBack;
  CCTL_CHECK(fed);
  if (char byte = 0; ::read(input.command.get(), &byte, 1) > 0)
    return fail(Code::kFailed, "load exited before it had read all of its input");
  return load.is_built_in ? warningsOfLoad(reader->keptErrors()) : std::vector<std::string>();
}

}  // namespace cctl::shim
