#include "shim/backup/restic.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/launch/host_plans.h"
#include "shim/runs/run_input.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

// With one host name, a snapshot after a move still finds its parent.
std::vector<std::string> backupWords(const BackupSnapshot& snapshot,
                                     std::vector<std::string> source) {
  source.insert(source.begin(), {"backup", "--json", "--quiet", "--host", "clusterctl", "--tag",
                                 tagsOfSnapshot(snapshot)});
  return source;
}

Result<std::string> contentsOf(const Fd& file) {
  if (::lseek(file.get(), 0, SEEK_SET) != 0) return failErrno(errno, "cannot read restic's output");
  return readAll(file.get(), 1U << 30);
}

// restic 0.14 does not say why it has skipped a file. A journal may already be there again.
bool hasVanishedSince(const std::string& path, time_t since) {
  struct statx info {};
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
    if (!path.starts_with(cwd) || path.find("\uFFFD") != std::string::npos ||
        !hasVanishedSince(path, began))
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
  return BlockingProcess::start("restic " + arguments.front(), Launcher(), launch, streams,
                                repository_.secrets);
}

Result<std::string> Restic::run(const Words& arguments, const char* counted) const {
  CCTL_TRY(const Fd output, makeInputFile(""));
  CCTL_TRY(const auto restic, start(arguments, {.out = output.get()}));
  CCTL_CHECK(restic->wait(deadline_, [&](int pid) {
    if (counted != nullptr) *counter_ = bytesMovedBy(pid, counted);
  }));
  return contentsOf(output);
}

Result<std::string> Restic::pastStaleLocks(
    const std::function<Result<std::string>()>& attempt) const {
  Result<std::string> first = attempt();
  if (first || !saysRepositoryIsLocked(first.error().message)) return first;
  CCTL_CHECK(run({"unlock"}));
  return attempt();
}

Result<BackupSnapshots> Restic::list() const {
  Result<std::string> output = run({"snapshots", "--json", "--no-lock"});
  if (!output && saysRepositoryIsMissing(output.error().message))
    output.error().code = Code::kNotFound;
  return output.and_then(parseSnapshots);
}

Result<void> Restic::create() const {
  CCTL_CHECK(run({"init"}));
  return {};
}

Result<SavedSnapshot> Restic::saveFiles(const std::string& instance_dir,
                                        const BackupSnapshot& snapshot) const {
  const Words words = backupWords(snapshot, {"--exclude", std::string(paths::kOwnEntryPrefix) + "*",
                                             "--exclude", "lost+found", "data"});
  const auto attempt = [&]() -> Result<std::string> {
    const time_t began = ::time(nullptr);
    CCTL_TRY(const Fd output, makeInputFile(""));
    CCTL_TRY(const auto restic, start(words, {.out = output.get()}, instance_dir));
    if (!restic->wait(deadline_, [&](int pid) { *counter_ = bytesMovedBy(pid, "rchar:"); }))
      CCTL_CHECK(checkAllSaved(*restic, withoutLinks(instance_dir), began));
    return contentsOf(output);
  };
  return pastStaleLocks(attempt).and_then(parseBackupSummary);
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
  CCTL_TRY(const uint64_t bytes,
           relayAll({*writer, pipe.read.get(), *restic, ours.get()}, deadline_, counter_));
  if (bytes == 0) return fail(Code::kFailed, "dump wrote nothing to its standard output");
  ::shutdown(ours.get(), SHUT_WR);
  CCTL_CHECK(restic->wait(deadline_));
  return contentsOf(output);
}

Result<SavedSnapshot> Restic::saveDump(const InsideCommand& dump,
                                       const BackupSnapshot& snapshot) const {
  const Words words = backupWords(snapshot, {"--stdin", "--stdin-filename", "dump"});
  CCTL_TRY(const SavedSnapshot saved,
           pastStaleLocks([&] { return pipeDump(dump, words); }).and_then(parseBackupSummary));
  return SavedSnapshot{saved.id, *counter_};
}

Result<void> Restic::markComplete(const std::string& id) const {
  CCTL_CHECK(pastStaleLocks([&] { return run({"tag", "--no-lock", "--add", kCompleteTag, id}); }));
  return {};
}

// A first pass shares nearly all of its data with the second, so it is not worth a prune.
Result<void> Restic::forget(const BackupSnapshots& snapshots) const {
  Words words{"forget", "--quiet"};
  if (std::ranges::any_of(snapshots, &BackupSnapshot::is_complete)) words.emplace_back("--prune");
  for (const BackupSnapshot& one : snapshots) words.push_back(one.id);
  CCTL_CHECK(pastStaleLocks([&] { return run(words); }));
  return {};
}

Result<void> Restic::restoreFiles(const std::string& id, const std::string& volume,
                                  const std::string& target) const {
  Words words{"restore", "--no-lock", "--quiet", "--verify", "--target", target, id};
  if (!volume.empty()) words.insert(words.end(), {"--include", "/data/" + volume});
  CCTL_CHECK(run(words, "wchar:"));
  return {};
}

Result<void> Restic::loadDump(const std::string& id, const InsideCommand& load) const {
  CCTL_TRY(PipeEnds pipe, makePipe());
  CCTL_TRY(const auto restic,
           start({"dump", "--no-lock", "--quiet", id, "/dump"}, {.out = pipe.write.get()}));
  pipe.write.reset();
  CCTL_TRY(InputEnds input, openInputPipe(load.launch.user));
  CCTL_TRY(const auto reader, BlockingProcess::start("load", load.launcher, load.launch,
                                                     {.in = input.command.get()}, load.secrets));
  CCTL_CHECK(relayAll({*restic, pipe.read.get(), *reader, input.shim.get()}, deadline_, counter_));
  input.shim.reset();
  CCTL_CHECK(reader->wait(deadline_));
  if (char byte = 0; ::read(input.command.get(), &byte, 1) > 0)
    return fail(Code::kFailed, "load exited before it had read all of its input");
  return {};
}

}  // namespace cctl::shim
