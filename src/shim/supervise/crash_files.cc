#include "shim/supervise/crash_files.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <map>
#include <set>

#include "base/core_file.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/decide/guest_rules.h"
#include "shim/launch/sandbox_plan.h"
#include "shim/os/background.h"
#include "shim/os/child.h"
#include "shim/os/proc.h"
#include "shim/os/signal_state.h"
#include "shim/os/user_rights.h"
#include "shim/prepare/linked_release.h"
#include "shim/releases/generation_files.h"
#include "shim/storage/account_dirs.h"
#include "shim/storage/disk_room.h"

namespace cctl::shim {
namespace {

constexpr char kJvmFallbackDir[] = "/tmp";  // if it cannot write to its working directory

// An open file. It is moved through `dir`, because the service could redirect its path meanwhile.
struct CrashFile {
  std::string path;
  std::string name;
  Fd dir;
  Fd file;
  struct stat info{};
};

std::optional<CrashFile> openCrashFile(const std::string& dir, const std::string& name) {
  CrashFile found{.path = paths::join(dir, name),
                  .name = name,
                  .dir = Fd(::open(dir.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)),
                  .file = Fd()};
  auto file = openPlainFile(found.dir.get(), name, found.info);
  if (!file) return std::nullopt;
  found.file = std::move(*file);
  return found;
}

std::vector<std::string> namesOrNone(const std::string& dir) {
  return listDir(dir).value_or(std::vector<std::string>());
}

// The processes of a service that runs as root may become any user.
bool mayBeOfUser(const CrashFile& found, std::optional<uid_t> uid) {
  return uid == 0U || uid == found.info.st_uid;
}

// The directory and the file name that the pattern gives a process with this working directory.
std::pair<std::string, std::string> placeOfCore(const CorePattern& pattern,
                                                const std::string& working_dir) {
  const std::string& text = pattern.text;
  const size_t slash = text.rfind('/');
  if (slash == std::string::npos) return {working_dir, text};
  return {text.front() == '/' ? text.substr(0, std::max<size_t>(slash, 1))
                              : paths::join(working_dir, text.substr(0, slash)),
          text.substr(slash + 1)};
}

std::set<std::string> workingDirsOf(const std::string& root, const CrashedProcess& process) {
  std::set<std::string> dirs = process.working_dirs;
  if (dirs.empty()) dirs.insert(paths::dataDir(root, process.ref.service, process.ref.index));
  return dirs;
}

// The places on the host that the process may have seen as `dir`.
std::vector<std::string> dirsSeenAs(const std::string& root, std::optional<uid_t> uid,
                                    const std::string& dir) {
  const std::string own = uid ? pathOutsideSandbox(privateDirsOf(root, *uid), dir) : "";
  return own.empty() ? std::vector{dir} : std::vector{own, dir};
}

// ---- Keeping a file ----

// Most of a core may be holes, and they stay holes.
bool copyWithHoles(int from, int to, off_t size) {
  std::string block(1U << 16, '\0');
  for (off_t at = 0; at < size;) {
    const ssize_t got = ::pread(from, block.data(), block.size(), at);
    if (got <= 0) return false;
    const std::string_view bytes(block.data(), static_cast<size_t>(got));
    if (bytes.find_first_not_of('\0') != std::string_view::npos &&
        ::pwrite(to, bytes.data(), bytes.size(), at) != got)
      return false;
    at += got;
  }
  return ::ftruncate(to, size) == 0;
}

// Of the descriptors, it needs only `found.file`. A copy that is interrupted starts over at the
// next listing.
bool moveByCopy(const CrashFile& found, const std::string& dir, const std::string& name) {
  const std::string path = paths::join(dir, name);
  if (::flock(found.file.get(), LOCK_EX | LOCK_NB) != 0 || exists(path)) return false;
  const std::string part = paths::join(dir, "." + name + ".part");
  ::unlink(part.c_str());
  const auto copy = openFile(part, O_WRONLY | O_CREAT | O_EXCL, 0600);
  const timespec times[] = {found.info.st_atim, found.info.st_mtim};
  if (!copy || !copyWithHoles(found.file.get(), copy->get(), found.info.st_size) ||
      ::futimens(copy->get(), times) != 0 || ::fsync(copy->get()) != 0 ||
      ::rename(part.c_str(), path.c_str()) != 0) {
    ::unlink(part.c_str());
    return false;
  }
  // The next crash may have replaced the original.
  const auto now = openCrashFile(found.path.substr(0, found.path.rfind('/') + 1), found.name);
  if (now && now->info.st_dev == found.info.st_dev && now->info.st_ino == found.info.st_ino)
    ::unlinkat(now->dir.get(), now->name.c_str(), 0);
  return true;
}

// The copy may take half of the free space.
bool hasRoomForCopy(const CrashFile& found, const std::string& dir) {
  struct statvfs disk{};
  return ::statvfs(dir.c_str(), &disk) == 0 &&
         static_cast<uint64_t>(found.info.st_blocks) * 512 <= disk.f_bavail * disk.f_frsize / 2;
}

std::string keepCrashFile(const std::string& root, const CrashFile& found,
                          const CrashedProcess& process, bool is_report, EventLoop* loop) {
  const std::string dir = paths::coreDir(root, process.ref.service, process.ref.index);
  const CoreName parts{process.version, process.pid, timeOfKeptFile(std::nullopt, found.info)};
  const std::string name = is_report ? reportFileName(parts) : coreFileName(parts);
  std::string path = paths::join(dir, name);
  const auto remove_old = [&] {
    if (process.is_found_by_listing) return;
    removeOldCrashFiles(dir, is_report);
    removeCoresForRoom(root, static_cast<uint64_t>(found.info.st_blocks) * 512);
  };
  if (::renameat(found.dir.get(), found.name.c_str(), AT_FDCWD, path.c_str()) == 0) {
    remove_old();
    return path;
  }
  if (errno != EXDEV || !hasRoomForCopy(found, dir)) return found.path;
  const auto copy = [&, shim = ::getpid()] {
    becomeWorkerOf(shim);
    const bool is_moved = moveByCopy(found, dir, name);
    remove_old();
    return is_moved;
  };
  if (loop == nullptr) return copy() ? path : found.path;
  const int worker = forkWorker(copy, found.file.get());
  if (worker < 0) return found.path;
  const Child reaped_later(*loop, worker, Fd());
  return path;
}

struct KeptFile {
  WallTime at;
  std::string dir;
  std::string name;
};

// Oldest first.
std::vector<KeptFile> keptFilesIn(const std::string& dir, bool are_reports) {
  std::vector<KeptFile> kept;
  for (const std::string& name : namesOrNone(dir)) {
    struct stat info{};
    const auto parsed = are_reports ? parseReportFileName(name) : parseCoreFileName(name);
    if (parsed && ::lstat(paths::join(dir, name).c_str(), &info) == 0)
      kept.push_back({timeOfKeptFile(parsed, info), dir, name});
  }
  std::ranges::stable_sort(kept, {}, &KeptFile::at);
  return kept;
}

void removeKeptFile(const KeptFile& file) {
  ::unlink(paths::join(file.dir, executableNoteOf(file.name)).c_str());
  ::unlink(paths::join(file.dir, file.name).c_str());
}

// ---- Child processes ----

// 0 unless the name is "hs_err_pidPID.log".
int pidOfJvmReport(const std::string& name) {
  const size_t digits = std::min(name.find_first_of("123456789"), name.size());
  int pid = 0;
  std::from_chars(name.data() + digits, name.data() + name.size(), pid);
  return name == protocol::jvmReportName(pid) ? pid : 0;
}

// The version whose installed files the process had mapped, whatever was deployed since.
std::string versionByMappedFiles(const Host& host, const std::string& service, int core) {
  const MappedFiles mapped = readMappedFiles(core);
  for (const ReleaseManifest* release : host.store.releases(service)) {
    const std::string dir = paths::releaseDir("", service, release->version) + "/";
    for (const std::string& path : mapped.all)
      if (path.contains(dir)) return release->version;
  }
  return {};
}

// That of the newest generation that has run since before `at`, or else of the current one.
std::string versionByTime(const Host& host, const protocol::InstanceRef& ref, WallTime at) {
  const InstanceRecord* record = host.state.find(ref);
  if (record == nullptr) return {};
  int generation = record->current;
  for (const GenerationRecord& one : record->generations)
    if (one.process && one.process->started <= at) generation = one.generation;
  const auto spec = readGeneration(host.root, ref, generation);
  return spec ? spec->version : std::string();
}

// In a directory that others may use too, only its mapped files tie a core to the service.
void collectFromWorkingDir(const Host& host, const protocol::InstanceRef& ref,
                           const std::string& dir, bool is_own) {
  const CorePattern pattern = readCorePattern();
  const bool has_cores = !pattern.piped() && pattern.writes() && !pattern.text.contains('/');
  for (const std::string& name : namesOrNone(dir)) {
    CrashedProcess worker{.ref = ref,
                          .version = "",
                          .pid = is_own ? pidOfJvmReport(name) : 0,
                          .is_found_by_listing = true};
    const bool is_report = worker.pid != 0;
    if (!is_report && !(has_cores && matchesCorePattern(pattern.text, pattern.uses_pid, {}, name)))
      continue;
    const auto found = openCrashFile(dir, name);
    if (!found || !(is_own || mayBeOfUser(*found, uidOfInstance(host.root, ref)))) continue;
    if (!is_report) {
      worker.pid = readCoreNotes(found->file.get()).value_or(CoreNotes{}).pid;
      worker.version = versionByMappedFiles(host, ref.service, found->file.get());
    }
    const bool is_unfinished =
        is_report ? readProcStat(worker.pid).has_value() : isDumpingCore(worker.pid);
    if (worker.version.empty() && is_own)
      worker.version = versionByTime(host, ref, timeOfKeptFile(std::nullopt, found->info));
    if (worker.pid != 0 && !is_unfinished && !worker.version.empty())
      keepCrashFile(host.root, *found, worker, is_report, &host.loop);
  }
}

}  // namespace

std::optional<uid_t> uidOfInstance(const std::string& root, const protocol::InstanceRef& ref) {
  struct stat info{};
  if (::stat(paths::coreDir(root, ref.service, ref.index).c_str(), &info) != 0) return std::nullopt;
  return info.st_uid;
}

void removeOldCrashFiles(const std::string& dir, bool are_reports) {
  const std::vector<KeptFile> kept = keptFilesIn(dir, are_reports);
  for (size_t i = 0; i + kMaxCores < kept.size(); ++i) {
    ::unlink(paths::join(dir, copyMarkOf(kept[i].name)).c_str());
    removeKeptFile(kept[i]);
  }
}

void removeCoresForRoom(const std::string& root, uint64_t room) {
  if (hasRoomFor(room, root)) return;
  std::map<std::string, std::vector<KeptFile>> by_service;
  for (const protocol::InstanceRef& ref : withCoreDirs(root, ""))
    by_service[ref.service].append_range(
        keptFilesIn(paths::coreDir(root, ref.service, ref.index), /*are_reports=*/false));
  std::vector<KeptFile> older;
  std::vector<KeptFile> newest;
  for (auto& [service, cores] : by_service) {
    std::ranges::sort(cores, {}, &KeptFile::at);
    for (const KeptFile& core : cores) (&core == &cores.back() ? newest : older).push_back(core);
  }
  for (auto* cores : {&older, &newest}) {
    std::ranges::sort(*cores, {}, &KeptFile::at);
    for (const KeptFile& core : *cores)
      if (cores == &older ? !hasRoomFor(room, core.dir) : !checkNotFull(core.dir))
        removeKeptFile(core);
  }
}

std::string startDirOf(const std::string& root, const protocol::GenerationSpec& spec) {
  if (spec.container) return usedDataDir(root, spec);
  return workingDirectory(spec, root, effectiveReleaseDir(root, spec));
}

std::string whyNoCore(const CorePattern& pattern, const Launch& launch) {
  const std::string dir = placeOfCore(pattern, launch.cwd).first;
  if (pattern.piped() || !pattern.writes() || dir.contains('%') ||
      ((launch.capabilities >> CAP_DAC_OVERRIDE) & 1) != 0 ||
      (launch.sandbox && !pathOutsideSandbox(privateDirsOf("", 0), dir).empty()))
    return {};
  const UserRights rights(launch.user);
  const Fd trial(::open(dir.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  const int error = errno;
  if (trial || !rights.apply() || (error != EACCES && error != EROFS && error != ENOENT)) return {};
  return fmt::format("core: the kernel cannot write one to {} ({}); {}", dir, std::strerror(error),
                     pattern.text.starts_with('/') ? "check kernel.core_pattern"
                                                   : "choose a `workdir` that it can write to");
}

std::string collectCore(const std::string& root, const CorePattern& pattern,
                        const CrashedProcess& process, EventLoop* loop) {
  if (pattern.piped() || !pattern.writes()) return {};
  const std::optional<uid_t> uid = uidOfInstance(root, process.ref);
  std::optional<CrashFile> newest;
  WallTime newest_at{};
  const std::string name_pattern = placeOfCore(pattern, "").second;
  std::set<std::string> dirs;
  for (const std::string& working_dir : workingDirsOf(root, process))
    dirs.insert_range(dirsSeenAs(root, uid, placeOfCore(pattern, working_dir).first));
  for (const std::string& dir : dirs) {
    const bool is_of_host = pattern.text.starts_with('/') && dir == placeOfCore(pattern, "").first;
    for (const std::string& name : namesOrNone(dir)) {
      if (!matchesCorePattern(name_pattern, pattern.uses_pid, process, name)) continue;
      auto found = openCrashFile(dir, name);
      if (!found || !isCoreFile(found->file.get())) continue;
      const auto notes = readCoreNotes(found->file.get());
      const WallTime at = timeOfKeptFile(std::nullopt, found->info);
      if ((notes && notes->pid != process.pid) || at < newest_at ||
          !isInLifetime(at, process.started, process.ended) ||
          !(is_of_host || mayBeOfUser(*found, uid)))
        continue;
      newest = std::move(found);
      newest_at = at;
    }
  }
  return newest ? keepCrashFile(root, *newest, process, /*is_report=*/false, loop) : std::string();
}

std::string collectCrashReport(const std::string& root, const CrashedProcess& process,
                               EventLoop* loop) {
  const std::optional<uid_t> uid = uidOfInstance(root, process.ref);
  std::set<std::string> dirs;
  for (const std::string& dir : workingDirsOf(root, process))
    dirs.insert_range(dirsSeenAs(root, uid, dir));
  dirs.insert_range(dirsSeenAs(root, uid, kJvmFallbackDir));
  dirs.insert(paths::logDir(root, process.ref.service, process.ref.index));
  for (const std::string& dir : dirs) {
    const auto found = openCrashFile(dir, protocol::jvmReportName(process.pid));
    if (found && found->info.st_uid == uid &&
        isInLifetime(timeOfKeptFile(std::nullopt, found->info), process.started, process.ended))
      return keepCrashFile(root, *found, process, /*is_report=*/true, loop);
  }
  return {};
}

void collectCoresOfWorkers(const Host& host, const protocol::InstanceRef& ref) {
  const std::string own = paths::dataDir(host.root, ref.service, ref.index);
  std::set<std::string> dirs = {own};
  if (const InstanceRecord* record = host.state.find(ref))
    for (const GenerationRecord& one : record->generations)
      if (const auto spec = readGeneration(host.root, ref, one.generation))
        dirs.insert(startDirOf(host.root, *spec));
  for (const std::string& dir : dirs) collectFromWorkingDir(host, ref, dir, dir == own);
}

}  // namespace cctl::shim
