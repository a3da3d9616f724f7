#include "shim/supervise/collected_cores.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cstdio>

#include "base/cancel.h"
#include "base/core_file.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/os/background.h"
#include "shim/os/child.h"
#include "shim/os/proc.h"
#include "shim/supervise/core_unpacking.h"
#include "shim/supervise/crash_files.h"

namespace cctl::shim {
namespace {

// How long after the exit systemd-coredump may still compress the core. If it takes longer, the
// next listing finds the file.
constexpr Millis kCollectorWait{120'000};
constexpr Millis kCollectorWaitOfListing{5'000};
constexpr useconds_t kCollectorPollMicros = 250'000;

std::string nameOfCopy(const CrashedProcess& process, const StoredCore& stored) {
  return coreFileName({process.version, process.pid, stored.at});
}

bool wasCopied(const std::string& dir, const CrashedProcess& process, const StoredCore& stored) {
  const std::string name = nameOfCopy(process, stored);
  return exists(paths::join(dir, name)) || exists(paths::join(dir, copyMarkOf(name)));
}

enum class CopyOutcome { kDone, kNotReady, kFailed };

// The service owns `dir`, so the new file is created exclusively.
CopyOutcome copyStoredCore(const std::string& dir, const CrashedProcess& process,
                           const StoredCore& stored) {
  struct stat info{};
  const auto from = openPlainFile(AT_FDCWD, stored.path, info);
  if (!from || ::flock(from->get(), LOCK_EX) != 0) return CopyOutcome::kFailed;
  if (wasCopied(dir, process, stored)) return CopyOutcome::kDone;
  const std::string name = nameOfCopy(process, stored);
  const std::string part = paths::join(dir, "." + name + ".part");
  ::unlink(part.c_str());
  const auto to = openFile(part, O_RDWR | O_CREAT | O_EXCL, 0600);
  if (!to) return CopyOutcome::kFailed;
  const int64_t millis = stored.at.time_since_epoch().count();
  const timespec at{millis / 1000, millis % 1000 * 1'000'000};
  const timespec times[] = {at, at};
  if (unpackCore(stored, process.pid, from->get(), to->get(), process.core_limit) &&
      isCoreFile(to->get()) && ::futimens(to->get(), times) == 0 && ::fsync(to->get()) == 0 &&
      ::rename(part.c_str(), paths::join(dir, name).c_str()) == 0) {
    std::ignore = openFile(paths::join(dir, copyMarkOf(name)), O_WRONLY | O_CREAT | O_EXCL, 0600);
    return CopyOutcome::kDone;
  }
  ::unlink(part.c_str());
  // coredumpctl prints nothing until the journal has the crash, which comes after the file.
  return ::lseek(to->get(), 0, SEEK_END) == 0 ? CopyOutcome::kNotReady : CopyOutcome::kFailed;
}

bool awaitAndCopyCore(const std::string& dir, const CrashedProcess& process,
                      const WantedCore& wanted, Millis wait) {
  for (const Deadline deadline = Deadline::in(wait);; ::usleep(kCollectorPollMicros)) {
    const auto stored = findStoredCore(wanted);
    const auto outcome = stored ? copyStoredCore(dir, process, *stored) : CopyOutcome::kNotReady;
    if (outcome == CopyOutcome::kDone && !process.is_found_by_listing)
      removeOldCrashFiles(dir, /*are_reports=*/false);
    if (outcome != CopyOutcome::kNotReady || deadline.passed())
      return outcome == CopyOutcome::kDone;
  }
}

}  // namespace

int startCopyFromCollector(const std::string& root, const CorePattern& pattern,
                           const CrashedProcess& process) {
  const std::string dir = paths::coreDir(root, process.ref.service, process.ref.index);
  struct stat owner{};
  if (!pattern.piped() || process.core_limit == 0 || ::stat(dir.c_str(), &owner) != 0) return -1;
  const WallTime now = SystemClock().wall();
  const WantedCore wanted{.pid = process.pid,
                          .uid = owner.st_uid,
                          .start_ticks = process.start_ticks,
                          .started = process.started,
                          .ended = process.ended,
                          .boot = bootId(),
                          .is_of_this_boot = process.ended >= wallTimeOf(0, now)};
  const Millis longest = process.is_found_by_listing ? kCollectorWaitOfListing : kCollectorWait;
  const Millis wait = collectorOfPattern(pattern.text) == Collector::kSystemd
                          ? std::clamp<Millis>(process.ended + longest - now, Millis(0), longest)
                          : Millis(0);
  const auto stored = findStoredCore(wanted);
  if (stored ? wasCopied(dir, process, *stored) : wait == Millis(0)) return -1;
  return forkWorker(
      [&, shim = ::getpid()] {
        return becomeWorkerOf(shim) && awaitAndCopyCore(dir, process, wanted, wait);
      },
      -1);
}

}  // namespace cctl::shim
