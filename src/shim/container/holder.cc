#include "shim/container/holder.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/inside.h"
#include "shim/container/layer_note.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layout.h"
#include "shim/container/processes.h"
#include "shim/container/runner.h"
#include "shim/launch/launcher.h"
#include "shim/os/blocking_children.h"

namespace cctl::shim {
namespace {

// Runs `work` in a child that gets `death_signal` when the holder ends. The result travels through
// a pipe, because process 1 of a namespace cannot die by its own signal.
Result<int> holdChild(int death_signal, const std::function<Result<int>()>& work) {
  CCTL_TRY(PipeEnds pipe, makePipe());
  const auto body = [&]() -> Result<int> {
    pipe.read.reset();
    ::prctl(PR_SET_PDEATHSIG, death_signal);
    if (pollfd holder{pipe.write.get(), 0, 0}; ::poll(&holder, 1, 0) != 0) return kContainerFailed;
    CCTL_TRY(const int status, work());
    return ::write(pipe.write.get(), &status, sizeof status) > 0 ? 0 : kContainerFailed;
  };
  CCTL_TRY(const int child, startCopy(body));
  for (;;) {
    if (const int signal = awaitSignal(Deadline::never()); signal != SIGCHLD) ::kill(child, signal);
    int status = 0;
    if (const auto ended = reapAny())
      return ::read(pipe.read.get(), &status, sizeof status) > 0 ? status : ended->status;
  }
}

// The runner has its own PID namespace, and so cannot tell which containers have ended.
std::vector<std::string> findEndedLayers(const ContainerOrder& order) {
  const auto own = decodeLayerNote(order.layer_note);
  if (!own || (order.volumes.empty() && std::ranges::none_of(order.mounts, &HostMount::create)))
    return {};
  std::vector<std::string> dirs = containerDirs(order.root);
  std::erase_if(dirs, [&](const std::string& dir) {
    return containerLives(dir) || readLayerNote(dir).value_or(LayerNote()).owner != own->owner;
  });
  return dirs;
}

Result<int> holdContainer(ContainerOrder order) {
  if (order.inside_of != 0) {
    CCTL_CHECK(joinRunnerOf(order.inside_of));
    return holdChild(SIGTERM, [&] { return runInside(order); });
  }
  const std::string dir =
      paths::join(paths::containersDir(order.root), containerNameOf(::getpid()));
  CCTL_CHECK(makeDirs(dir, 0700));
  CCTL_CHECK(replaceFile(paths::join(dir, layout::kCgroupNote), order.cgroup, 0600, Sync::kNo));
  if (!order.layer_note.empty()) CCTL_CHECK(writeLayerNote(dir, order.layer_note));
  order.ended_layers = findEndedLayers(order);
  if (::unshare(CLONE_NEWPID) != 0) return failErrno(errno, "cannot create a PID namespace");
  return holdChild(SIGKILL, [&] { return runContainer(order, dir); });
}

void dieBySignal(int number) {
  ::prctl(PR_SET_DUMPABLE, 0);  // its core would pass for the program's
  sigset_t one;
  sigemptyset(&one);
  sigaddset(&one, number);
  ::sigprocmask(SIG_UNBLOCK, &one, nullptr);
  ::kill(::getpid(), number);
}

}  // namespace

Result<int> runHolder() {
  Fd file(Launch::kOrderFd);
  if (::fcntl(file.get(), F_GET_SEALS) < 0)  // it is no file in memory
    return fail(Code::kUsage, "only the shim itself starts `hold`");
  CCTL_TRY(const ContainerOrder order, readAll(file.get()).and_then(decodeContainerOrder));
  file.reset();
  ::prctl(PR_SET_NAME, "container");
  blockAllSignals();
  const Result<int> status = holdContainer(order);
  if (!status) reportToLog(status.error().message);
  if (status && WIFSIGNALED(*status)) dieBySignal(WTERMSIG(*status));
  return status && WIFEXITED(*status) ? WEXITSTATUS(*status) : kContainerFailed;
}

}  // namespace cctl::shim
