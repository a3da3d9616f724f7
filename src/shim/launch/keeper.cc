#include "shim/launch/keeper.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/cancel.h"
#include "base/file.h"
#include "protocol/define.h"
#include "protocol/runs.h"
#include "shim/os/interpreter.h"
#include "shim/os/proc.h"
#include "shim/os/programs.h"

namespace cctl::shim {
namespace {

constexpr int kOrderFormat = 1;
constexpr int kOrderFd = 3;
constexpr int kResultFd = 4;
constexpr int kLifelineFd = 5;
constexpr int kCannotExecute = 127;
constexpr size_t kOutputHead = 4u << 20;
constexpr size_t kOutputTail = 64u << 10;

// The part of a Launch that the keeper cannot pass on by inheritance. It reads this from kOrderFd.
struct KeeperOrder : KeeperSettings {
  int format = kOrderFormat;
  std::string path{};
  std::vector<std::string> argv{};
  // The keeper's numbers of these descriptors, or -1.
  int program = -1;
  int input_read = -1;
  int input_write = -1;
  int container_order = -1;
};

CCTL_DESCRIBE(KeeperOrder) {
  v("format", m.format), v("path", m.path), v("argv", m.argv), v("program", m.program);
  v("timeout", m.timeout), v("grace", m.grace), v("detached", m.detached);
  v("terminal", m.terminal), v("input_read", m.input_read), v("input_write", m.input_write);
  v("container_order", m.container_order);
}

// Writes the start and the end of a detached run's output to stdout. A full disk loses output, but
// does not affect the command.
class BoundedOutput {
 public:
  // Returns the result of read(2).
  ssize_t copyFrom(const Fd& pipe) {
    std::array<char, 16u << 10> buffer{};
    const ssize_t got = ::read(pipe.get(), buffer.data(), buffer.size());
    if (got <= 0) return got;
    const std::string_view bytes(buffer.data(), static_cast<size_t>(got));
    if (written_ < kOutputHead) {
      put(bytes);
      return got;
    }
    tail_ += bytes;
    if (tail_.size() > 2 * kOutputTail) {
      skipped_ += tail_.size() - kOutputTail;
      tail_.erase(0, tail_.size() - kOutputTail);
    }
    return got;
  }

  void finish() {
    if (skipped_ > 0)
      put(fmt::format("\n[clusterctl] {} bytes of output were skipped\n", skipped_));
    put(tail_);
    ::fdatasync(STDOUT_FILENO);
  }

 private:
  void put(std::string_view bytes) {
    written_ += bytes.size();
    [[maybe_unused]] const auto stored = writeAll(STDOUT_FILENO, bytes);
  }

  size_t written_ = 0;
  size_t skipped_ = 0;
  std::string tail_;
};

// In the child. The command dies with its keeper, so that a lost run does not go on unobserved.
[[noreturn]] void becomeCommand(const KeeperOrder& order, const Fd& output, pid_t keeper) {
  if (order.terminal) {
    ::setsid();
    ::ioctl(STDOUT_FILENO, TIOCSCTTY, 0);
    ::dup2(STDOUT_FILENO, STDIN_FILENO);
  } else {
    ::setpgid(0, 0);
  }
  if (order.input_read >= 0) ::dup2(order.input_read, STDIN_FILENO);
  if (order.container_order >= 0) ::dup2(order.container_order, Launch::kOrderFd);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != keeper) ::_exit(kCannotExecute);
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  if (output)
    for (const int fd : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(output.get(), fd);
  std::vector<char*> argv;
  for (const std::string& word : order.argv) argv.push_back(const_cast<char*>(word.c_str()));
  argv.push_back(nullptr);
  if (order.program >= 0)
    ::fexecve(order.program, argv.data(), environ);
  else
    ::execve(order.path.c_str(), argv.data(), environ);
  std::string reason = std::strerror(errno);
  if (auto missing = describeMissingInterpreter(argv.front()); !missing.empty()) reason = missing;
  [[maybe_unused]] const auto reported =
      writeAll(STDERR_FILENO, fmt::format("cannot execute {}: {}\n", argv.front(), reason));
  ::_exit(kCannotExecute);
}

// Leaves the child a zombie, so that its process group cannot be reused yet. Reaps the orphans that
// the keeper has adopted.
bool hasExited(pid_t child) {
  for (;;) {
    siginfo_t info{};
    if (::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0) return true;
    if (info.si_pid == 0 || info.si_pid == child) return info.si_pid == child;
    ::waitpid(info.si_pid, nullptr, 0);
  }
}

std::vector<int> adoptedProcesses() {
  if (auto children = childrenOf(::getpid())) return std::move(*children);
  std::vector<int> all = allPids();
  std::erase_if(
      all, [](int pid) { return readProcStat(pid).value_or(ProcStat()).parent != ::getpid(); });
  return all;
}

// The children of each process that ends become the keeper's. One that runs as another user cannot
// be killed.
void endDescendants() {
  for (bool any = true; any;) {
    any = false;
    for (const int pid : adoptedProcesses())
      any |= ::kill(pid, SIGKILL) == 0 && ::waitpid(pid, nullptr, 0) == pid;
  }
}

// False if it was closed.
bool readLifeline(Fd& input) {
  char end_of_input = 0;
  if (::read(kLifelineFd, &end_of_input, 1) != 1) return false;
  input.reset();
  return true;
}

// Waits until the command has exited. Returns whether it ran into the timeout.
bool awaitCommand(pid_t child, const KeeperOrder& order, const Fd& signals, const Fd& pipe,
                  Fd& input, BoundedOutput& output) {
  std::array<pollfd, 3> waiting{{{signals.get(), POLLIN, 0},
                                 {pipe.get(), POLLIN, 0},
                                 {order.detached ? -1 : kLifelineFd, POLLIN, 0}}};
  auto& [signal, readable, lifeline] = waiting;
  Deadline deadline = order.timeout > Millis(0) ? Deadline::in(order.timeout) : Deadline::never();
  bool stopping = false;
  bool timed_out = false;
  while (!hasExited(child)) {
    if (deadline.passed() && stopping) break;
    timed_out = timed_out || deadline.passed();
    bool must_stop = timed_out;
    if (::poll(waiting.data(), waiting.size(), deadline.pollTimeout()) > 0) {
      if (readable.revents != 0 && output.copyFrom(pipe) == 0) readable.fd = -1;
      signalfd_siginfo info{};
      if (signal.revents != 0 && ::read(signal.fd, &info, sizeof info) > 0)
        must_stop = must_stop || info.ssi_signo == SIGTERM;
      must_stop = must_stop || (lifeline.revents != 0 && !readLifeline(input));
    }
    if (!must_stop || std::exchange(stopping, true)) continue;
    lifeline.fd = -1;
    ::kill(-child, SIGTERM);
    deadline = Deadline::in(order.grace);
  }
  return timed_out;
}

Result<protocol::RunResult> runCommand(const KeeperOrder& order) {
  sigset_t blocked;
  sigemptyset(&blocked);
  for (const int signal : {SIGCHLD, SIGTERM, SIGPIPE}) sigaddset(&blocked, signal);
  ::sigprocmask(SIG_BLOCK, &blocked, nullptr);
  const Fd signals(::signalfd(-1, &blocked, SFD_CLOEXEC));
  if (!signals) return failErrno(errno, "signalfd");
  std::array<int, 2> ends{-1, -1};
  if (order.detached && ::pipe2(ends.data(), O_CLOEXEC) != 0) return failErrno(errno, "pipe");
  const Fd pipe(ends[0]);
  Fd write_end(ends[1]);
  if (pipe) ::fcntl(pipe.get(), F_SETFL, O_NONBLOCK);

  const SystemClock clock;
  const SteadyTime started = clock.steady();
  const pid_t keeper = ::getpid();
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  Fd input(order.input_write);
  const pid_t child = ::fork();
  if (child < 0) return failErrno(errno, "fork");
  if (child == 0) becomeCommand(order, write_end, keeper);
  if (!order.terminal) ::setpgid(child, child);
  if (order.input_read >= 0) ::close(order.input_read);
  write_end.reset();

  BoundedOutput output;
  const bool timed_out = awaitCommand(child, order, signals, pipe, input, output);
  ::kill(-child, SIGKILL);
  ::kill(child, SIGKILL);  // it may have left its group
  int status = 0;
  if (::waitpid(child, &status, 0) != child) return failErrno(errno, "waitpid");
  endDescendants();
  // Bounded, because a process of another user may still be writing.
  for (int reads = 0; pipe && reads < 64 && output.copyFrom(pipe) > 0;) ++reads;
  if (order.detached) output.finish();

  protocol::RunResult result;
  result.end = WIFEXITED(status) ? protocol::RunEnd::kExited : protocol::RunEnd::kSignaled;
  if (timed_out) result.end = protocol::RunEnd::kTimedOut;
  if (WIFEXITED(status)) result.exit_status = WEXITSTATUS(status);
  if (WIFSIGNALED(status)) result.signal = WTERMSIG(status);
  result.took = std::chrono::duration_cast<Millis>(clock.steady() - started);
  return result;
}

}  // namespace

Result<Spawned> startKeeper(const Launcher& launcher, Launch command,
                            const KeeperSettings& settings, const KeeperFiles& files) {
  CCTL_TRY(const Fd program, launcher.openProgram(command));
  Streams streams{.out = files.out, .err = files.err, .passed = {files.result, files.lifeline}};
  const auto pass = [&](int fd) {
    if (fd < 0) return -1;
    streams.passed.push_back(fd);
    return kOrderFd + static_cast<int>(streams.passed.size());
  };
  KeeperOrder order{settings};
  order.path = std::exchange(command.path, kOwnExecutable);
  order.argv = std::exchange(command.argv, {"clusterctl-shim", "keep-run"});
  order.program = pass(program.get());
  order.input_read = pass(files.input_read);
  order.input_write = pass(files.input_write);
  CCTL_TRY(const Fd container_order, makeOrderFile(command));
  order.container_order = pass(container_order.get());
  command.container_order.clear();
  CCTL_TRY(const Fd order_file, makeInputFile(protocol::encodeFields(order)));
  streams.passed.insert(streams.passed.begin(), order_file.get());
  CCTL_TRY(Launched keeper, launcher.start(command, streams));
  return std::move(keeper.process);
}

Result<void> runKeeper() {
  if (::fcntl(kOrderFd, F_GET_SEALS) < 0)  // it is no file in memory
    return fail(Code::kUsage, "keep-run is internal; use 'clusterctl run'");
  CCTL_TRY(const Json json, readAll(kOrderFd).and_then(parseJson));
  CCTL_TRY(const KeeperOrder order, protocol::decodeFields<KeeperOrder>(json));
  if (order.format != kOrderFormat)
    return fail(Code::kRefused, "keep-run cannot read an order of format {}", order.format);
  CCTL_TRY(const protocol::RunResult result, runCommand(order));
  const std::string text = protocol::encodeReply(result);
  CCTL_CHECK(writeAll(kResultFd, text));
  if (::ftruncate(kResultFd, static_cast<off_t>(text.size())) != 0 || ::fsync(kResultFd) != 0)
    return failErrno(errno, "cannot store the result");
  return {};
}

}  // namespace cctl::shim
