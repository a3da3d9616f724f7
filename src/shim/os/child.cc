#include "shim/os/child.h"

#include <poll.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "shim/os/proc.h"
#include "shim/os/spawn.h"

namespace cctl::shim {
namespace {

constexpr int kKilledWithinMillis = 20;

Millis millisOf(const timeval& time) {
  return Millis(int64_t{time.tv_sec} * 1000 + time.tv_usec / 1000);
}

}  // namespace

Child::Child(EventLoop& loop, int pid, Fd pidfd, OnExit on_exit)
    : pid_(pid), pidfd_(std::move(pidfd)), on_exit_(std::move(on_exit)) {
  const auto on_event = [this](uint32_t) { check(); };
  watch_ = pidfd_ ? loop.watch(pidfd_.get(), EPOLLIN, on_event) : loop.watchChildren(on_event);
  if (!on_exit_) check();  // an older child's SIGCHLD may have been handled already
}

Child::~Child() {
  static std::vector<int> abandoned;
  if (pid_ != 0) abandoned.push_back(pid_);
  std::erase_if(abandoned, reapChild);
}

void Child::kill() {
  if (pid_ == 0) return;
  watch_.reset();
  ::kill(pid_, SIGKILL);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  pid_ = 0;
}

void Child::killGroup() {
  if (pid_ == 0) return;
  signalOwnGroup(pid_, SIGKILL);
  pollfd end{pidfd_.get(), POLLIN, 0};
  if (pidfd_) ::poll(&end, 1, kKilledWithinMillis);
}

void Child::check() {
  const auto exit = peekExit(pid_);
  if (!exit && isChild(pid_)) return;
  const int pid = std::exchange(pid_, 0);
  watch_.reset();
  pidfd_.reset();
  if (const OnExit on_exit = std::move(on_exit_)) on_exit(exit.value_or(protocol::ExitReport()));
  reapChild(pid);
}

int forkWorker(const std::function<bool()>& work, int file) {
  const pid_t pid = ::fork();
  if (pid != 0) return pid;
  closeFilesBut(file);
  ::_exit(work() ? 0 : 1);
}

bool isChild(int pid) {
  siginfo_t info{};
  return ::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

std::optional<protocol::ExitReport> peekExit(int pid) {
  siginfo_t info{};
  rusage usage{};
  if (::syscall(SYS_waitid, P_PID, pid, &info, WEXITED | WNOHANG | WNOWAIT, &usage) != 0 ||
      info.si_pid != pid)
    return std::nullopt;
  protocol::ExitReport report;
  report.pid = pid;
  setWaitStatus(waitStatusOf(info), report);
  report.cpu_user = millisOf(usage.ru_utime);
  report.cpu_system = millisOf(usage.ru_stime);
  report.max_rss = static_cast<uint64_t>(usage.ru_maxrss) * 1024;
  return report;
}

bool reapChild(int pid) { return ::waitpid(pid, nullptr, WNOHANG) != 0; }

void setWaitStatus(int status, protocol::ExitReport& report) {
  if (WIFEXITED(status)) report.exit_status = WEXITSTATUS(status);
  if (!WIFSIGNALED(status)) return;
  report.signal = WTERMSIG(status);
  report.core = WCOREDUMP(status);
}

}  // namespace cctl::shim
