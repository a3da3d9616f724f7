#include "shim/ingress/freeze_watch.h"

#include <csignal>

#include "base/file.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

int newestWorkerOf(int master) {
  std::pair<uint64_t, int> newest{0, master};
  for (const int child : childrenOf(master).value_or(std::vector<int>()))
    if (const std::optional<ProcStat> stat = readProcStat(child))
      newest = std::max(newest, {stat->start_ticks, child});
  return newest.second;
}

}  // namespace

WorkerActivity readWorkerActivity(int master) {
  WorkerActivity activity{.pid = newestWorkerOf(master)};
  const std::string threads = fmt::format("/proc/{}/task", activity.pid);
  for (const std::string& thread : listDir(threads).value_or(std::vector<std::string>())) {
    for (const char* label : {"voluntary_ctxt_switches:", "nonvoluntary_ctxt_switches:"})
      activity.switches +=
          procNumber(activity.pid, fmt::format("task/{}/status", thread), label).value_or(0);
    const auto stat =
        parseProcStat(readFile(fmt::format("{}/{}/stat", threads, thread)).value_or(""));
    activity.is_runnable |= stat && stat->state == 'R';
  }
  return activity;
}

void killProxy(int master) {
  const std::vector<int> workers = childrenOf(master).value_or(std::vector<int>());
  ::kill(master, SIGKILL);
  for (const int worker : workers) ::kill(worker, SIGKILL);
}

void FreezeWatch::record(const std::optional<WorkerActivity>& silent, SteadyTime now) {
  if (!silent || silent->is_runnable || silent != last_) last_active_ = now;
  last_ = silent;
  still_for_ = now - last_active_;
}

}  // namespace cctl::shim
