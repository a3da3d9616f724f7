#include "shim/os/work_meter.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include "base/file.h"
#include "model/core/lasting_paths.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

bool waitsForDisk(int pid) {
  const std::string threads = fmt::format("/proc/{}/task", pid);
  return std::ranges::any_of(
      listDir(threads).value_or(std::vector<std::string>()), [&](const std::string& id) {
        const auto stat =
            parseProcStat(readFile(fmt::format("{}/{}/stat", threads, id)).value_or(""));
        return stat && stat->state == 'D';
      });
}

}  // namespace

bool WorkMeter::addWrittenFiles(int pid, Sample& sample) {
  const auto descriptors = descriptorsOf(pid);
  if (!descriptors) return descriptors.error().code == Code::kNotFound;
  for (const auto& [number, target] : *descriptors) {
    const std::string link = fmt::format("/proc/{}/fd/{}", pid, number);
    struct stat access{};  // the link's mode says how the file is open
    if (!target.starts_with('/') || ::lstat(link.c_str(), &access) != 0 ||
        (access.st_mode & S_IWUSR) == 0)
      continue;
    const std::string name = target.substr(target.rfind('/') + 1);
    std::set<FileState>& files = isLog(name) ? sample.written_logs : sample.written_files;
    struct statx file{};  // cached, so that a network file system cannot block the loop
    if (::statx(AT_FDCWD, link.c_str(), AT_STATX_DONT_SYNC, STATX_BASIC_STATS, &file) == 0 &&
        S_ISREG(file.stx_mode))
      files.emplace(file.stx_ino, file.stx_size, file.stx_mtime.tv_sec, file.stx_mtime.tv_nsec);
  }
  return true;
}

bool WorkMeter::haveWorked(const std::vector<int>& pids, bool counts_logs) {
  constexpr uint64_t kBytesOfLogLines = 64 << 10;
  Sample now{.at = ticksNow(), .cpu_ticks = treeUsage(pids).ticks};
  bool is_busy = false;
  for (const int pid : pids) {
    const auto stat = readProcStat(pid);
    if (!stat || stat->dead()) continue;
    now.written_bytes += ioFigures(pid).written;
    is_busy |= !addWrittenFiles(pid, now) || waitsForDisk(pid);
  }
  const Sample before = std::exchange(last_, std::move(now));
  if (is_busy || before.at == 0) return is_busy;
  const uint64_t a_tenth = std::max<uint64_t>((last_.at - before.at) / 10, 2);
  const bool has_logged = !std::ranges::includes(before.written_logs, last_.written_logs);
  return last_.cpu_ticks >= before.cpu_ticks + a_tenth || (has_logged && counts_logs) ||
         last_.written_bytes > before.written_bytes + (has_logged ? kBytesOfLogLines : 0) ||
         !std::ranges::includes(before.written_files, last_.written_files);
}

}  // namespace cctl::shim
