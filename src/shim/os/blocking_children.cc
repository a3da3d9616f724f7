#include "shim/os/blocking_children.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <tuple>

#include "base/file.h"
#include "model/core/utf8.h"
#include "shim/os/programs.h"
#include "shim/os/spawn.h"

namespace cctl::shim {
namespace {

constexpr unsigned kHostProgramSeconds = 20;

sigset_t allSignals() {
  sigset_t all;
  sigfillset(&all);
  return all;
}

}  // namespace

void reportToLog(const std::string& text) {
  std::ignore = writeAll(STDERR_FILENO, fmt::format("[clusterctl] {}\n", text));
}

Result<int> startCopy(const std::function<Result<int>()>& body) {
  const int pid = ::fork();
  if (pid < 0) return failErrno(errno, "cannot start a process");
  if (pid > 0) return pid;
  const Result<int> status = body();
  if (!status) reportToLog(status.error().message);
  ::_exit(status.value_or(kContainerFailed));
}

bool succeedsInChild(const std::function<bool()>& test) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(test() ? 0 : 1);
  int status = -1;
  while (child > 0 && ::waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  return status == 0;
}

Result<Fd> createUserNamespace(const std::string& uids, const std::string& gids) {
  const auto child = static_cast<pid_t>(::syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, 0, 0, 0, 0));
  if (child < 0) return failErrno(errno, "cannot create a user namespace");
  if (child == 0)
    for (;;) ::pause();
  Result<Fd> created = [&]() -> Result<Fd> {
    for (const auto& [name, text] : {std::pair("uid_map", uids), std::pair("gid_map", gids)}) {
      CCTL_TRY(const Fd map, openFile(fmt::format("/proc/{}/{}", child, name), O_WRONLY));
      CCTL_CHECK(writeAll(map.get(), text));
    }
    return openFile(fmt::format("/proc/{}/ns/user", child), O_RDONLY);
  }();
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  return created;
}

Result<int> becomeProgram(std::vector<std::string> argv) {
  std::vector<char*> words(argv.size() + 1);
  for (size_t i = 0; i < argv.size(); ++i) words[i] = argv[i].data();
  std::string path = fmt::format("PATH={}", kDefaultSearchPath);
  const std::array<char*, 2> env{path.data(), nullptr};
  const sigset_t all = allSignals();
  ::sigprocmask(SIG_UNBLOCK, &all, nullptr);
  ::execve(argv.front().c_str(), words.data(), env.data());
  return failErrno(errno, "cannot execute " + argv.front());
}

// An alarm enforces the time limit, because it survives the exec.
Result<std::string> runHostProgram(std::vector<std::string> argv) {
  const std::string name = argv.front();
  argv.front() = findProgram(name, kDefaultSearchPath, isExecutableFile);
  if (argv.front().empty()) return fail(Code::kNotFound, "this host has no {}", name);
  CCTL_TRY(const Fd output, makeInputFile(""));
  CCTL_TRY(const int pid, startCopy([&] {
             for (const int stream : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(output.get(), stream);
             ::alarm(kHostProgramSeconds);
             return becomeProgram(argv);
           }));
  int status = 0;
  if (::waitpid(pid, &status, 0) != pid) return failErrno(errno, name);
  ::lseek(output.get(), 0, SEEK_SET);
  CCTL_TRY(std::string text, readAll(output.get()));
  if (status == 0) return text;
  return fail(Code::kFailed, "{} failed: {}", name,
              printable(text.substr(0, text.find('\n')), 200));
}

std::optional<EndedChild> reapAny() {
  EndedChild child;
  child.pid = ::waitpid(-1, &child.status, WNOHANG);
  return child.pid > 0 ? std::optional(child) : std::nullopt;
}

void blockAllSignals() {
  const sigset_t all = allSignals();
  ::sigprocmask(SIG_BLOCK, &all, nullptr);
}

int awaitSignal(Deadline deadline) {
  const sigset_t all = allSignals();
  const int millis = deadline.pollTimeout();
  const timespec timeout{millis / 1000, millis % 1000 * 1'000'000L};
  return std::max(0, ::sigtimedwait(&all, nullptr, millis < 0 ? nullptr : &timeout));
}

}  // namespace cctl::shim
