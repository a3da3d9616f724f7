#include "shim/container/init_process.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <tuple>

#include "model/core/host_paths.h"
#include "shim/container/layout.h"
#include "shim/os/blocking_children.h"

namespace cctl::shim {
namespace {

constexpr char kInitReportInside[] = "/dev/init-report";
constexpr int kExitBySignal = 128;

constexpr std::string_view kKnownInits[] = {"catatonit", "docker-init", "dumb-init", "init",
                                            "my_init",   "openrc-init", "runit",     "runit-init",
                                            "s6-svscan", "systemd",     "tini",      "tini-static"};

// A start script without `exec` dies at once, and the server behind it has yet to save its data.
void stopOrphans(int signal) {
  constexpr Millis kPoll{100};  // a command of `run --inside` is no child, and ends unannounced
  while (::kill(-1, signal == SIGCHLD ? 0 : signal) == 0) {
    signal = awaitSignal(Deadline::in(kPoll));
    while (reapAny()) {
    }
  }
}

// Process 1 cannot die by its own signal, so it reports the program's status through the FIFO.
int exitStatusOfInit(int status) {
  if (WIFEXITED(status)) return WEXITSTATUS(status);
  if (const Result<Fd> report = openFile(kInitReportInside, O_WRONLY | O_NONBLOCK))
    std::ignore = writeAll(report->get(), std::string(1, static_cast<char>(status)));
  return kExitBySignal + WTERMSIG(status);
}

}  // namespace

bool bringsOwnInit(const ReleaseManifest& image, const std::vector<std::string>& command) {
  if (image.find("content/init") != nullptr) return true;  // s6-overlay, also behind a script
  if (command.empty()) return false;
  std::string_view program = command.front();
  if (command.size() > 2 && command[1] == "-c" && program.ends_with("sh")) {
    program = command[2];
    if (program.starts_with("exec ")) program.remove_prefix(program.find(' ') + 1);
    program = program.substr(0, program.find(' '));
  }
  return std::ranges::count(kKnownInits, program.substr(program.rfind('/') + 1)) > 0;
}

Result<Fd> insertShimInit(ContainerOrder& order) {
  const std::string fifo = paths::join(layout::kBundle, "init-report");
  if (::mkfifo(fifo.c_str(), 0) != 0 || ::chmod(fifo.c_str(), 0622) != 0)
    return failErrno(errno, fifo);
  order.mounts.push_back({paths::shimCurrent(order.root), kInitInside, true});
  order.mounts.push_back({fifo, kInitReportInside, false});
  order.argv.insert(order.argv.begin(), {kInitInside, "--"});
  return openFile(fifo, O_RDONLY | O_NONBLOCK);
}

int statusBehindInit(const Fd& report, int init_status) {
  unsigned char status = 0;
  const bool was_killed = report && ::read(report.get(), &status, 1) == 1 &&
                          WEXITSTATUS(init_status) == kExitBySignal + WTERMSIG(status);
  return was_killed ? status : init_status;
}

Result<int> runAsInit(char** command) {
  if (::getpid() != 1) return fail(Code::kUsage, "{} runs only as process 1", kInitInside);
  sigset_t all;
  sigfillset(&all);
  blockAllSignals();
  const auto become_program = [&]() -> Result<int> {
    // In a group of its own, it gets a terminal's signals only once.
    ::setpgid(0, 0);
    ::tcsetpgrp(STDIN_FILENO, ::getpid());
    ::sigprocmask(SIG_UNBLOCK, &all, nullptr);
    // Nothing could resume it after Ctrl-Z.
    if (::isatty(STDIN_FILENO) != 0) std::ignore = std::signal(SIGTSTP, SIG_IGN);
    ::execvp(command[0], command);
    return failErrno(errno, fmt::format("cannot execute {}", command[0]));
  };
  CCTL_TRY(const int program, startCopy(become_program));
  for (int forwarded = 0;;) {
    if (const int signal = awaitSignal(Deadline::never()); signal != SIGCHLD) {
      ::kill(program, signal);
      if (signal != SIGCONT) forwarded = signal;
    }
    while (const auto child = reapAny()) {
      if (child->pid != program) continue;
      if (WIFSIGNALED(child->status) && WTERMSIG(child->status) == forwarded)
        stopOrphans(forwarded);
      return exitStatusOfInit(child->status);
    }
  }
}

}  // namespace cctl::shim
