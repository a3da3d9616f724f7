#include "shim/container/inside.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include <set>
#include "base/file.h"
#include "base/json.h"
#include "shim/container/layout.h"
#include "shim/container/processes.h"
#include "shim/container/runner.h"
#include "shim/os/blocking_children.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

constexpr Millis kPidFilePoll{10};
// Process 1 inherits the children of a killed command. PostgreSQL takes them for crashed backends.
constexpr Millis kAbandonedDumpGrace{5'000};

std::set<std::string> pipesHeldBy(int pid, bool with_input = true) {
  std::set<std::string> pipes;
  if (const auto descriptors = descriptorsOf(pid))
    for (const auto& [number, target] : *descriptors)
      if (target.starts_with("pipe:") && (with_input || number != "0")) pipes.insert(target);
  return pipes;
}

// `su` and `setsid` leave the command's group. All of its processes are stopped before the first is
// killed, because one that saw the end of its input could commit half a dump.
void killInsideCommand(int runtime, int command) {
  ::kill(runtime, SIGSTOP);
  std::set<std::string> pipes = pipesHeldBy(runtime);
  // The output may be the instance's log.
  for (const std::string& shared : pipesHeldBy(::getpid(), /*with_input=*/false))
    pipes.erase(shared);
  std::set<int> members{runtime};
  const auto add = [&](int pid) {
    if (pid != ::getpid() && members.insert(pid).second) ::kill(pid, SIGSTOP);
  };
  add(command);
  for (size_t known = 0; std::exchange(known, members.size()) != members.size();) {
    for (const int member : members)
      for (const int child : childrenOf(member).value_or(std::vector<int>())) add(child);
    for (const int pid : allPids())
      if (std::ranges::any_of(pipesHeldBy(pid),
                              [&](const auto& one) { return pipes.contains(one); }))
        add(pid);
  }
  // The kernel wakes a stopped group whose parent has ended, so the youngest go first.
  for (auto member = members.rbegin(); member != members.rend(); ++member) ::kill(*member, SIGKILL);
}

// Killing the runtime would leave the command running. The command leads its own group.
int awaitInsideCommand(int runtime, const std::string& pid_file, Millis grace) {
  for (std::optional<Deadline> end;;) {
    if (awaitSignal(end ? Deadline::in(kPidFilePoll) : Deadline::never()) == SIGTERM && !end)
      end = Deadline::in(grace);
    const bool must_end = end && end->passed();
    const auto ended = reapAny();
    if (const int command = readPidFile(pid_file); command > 1 && (must_end || ended)) {
      if (!ended) killInsideCommand(runtime, command);
      ::kill(-command, SIGKILL);
    }
    if (ended) return ended->status;
  }
}

void setProcessVariable(Json& process, const std::string& name, const std::string& value) {
  auto env = process["env"].get<std::vector<std::string>>();
  std::erase_if(env, [&](const std::string& one) { return one.starts_with(name + "="); });
  env.push_back(fmt::format("{}={}", name, value));
  process["env"] = env;
}

}  // namespace

Result<void> joinRunnerOf(int holder) {
  if (!exists(runnerPath(holder, layout::kPidFile)))
    return fail(Code::kFailed, "the container has not started");
  const int runner = runnerOf(holder);
  for (const char* kind : {"pid", "mnt"}) {
    CCTL_TRY(const Fd space, openFile(fmt::format("/proc/{}/ns/{}", runner, kind), O_RDONLY));
    if (::setns(space.get(), 0) != 0) return failErrno(errno, "cannot enter the container");
  }
  return {};
}

Result<int> runInside(const ContainerOrder& order) {
  // A timeout kills the holder's group. A terminal serves only that group.
  const bool terminal = ::isatty(STDOUT_FILENO) != 0;
  if (!terminal) ::setpgid(0, 0);
  CCTL_TRY(Json config, readFile(layout::kConfig).and_then(parseJson));
  config["process"]["args"] = order.argv;
  config["process"]["terminal"] = terminal;
  if (const char* type = std::getenv("TERM")) setProcessVariable(config["process"], "TERM", type);
  // `runc exec` 1.1 sometimes raises the soft limit to the hard one after it has set it.
  Json& files = config["process"]["rlimits"][0];
  files["hard"] = files["soft"];
  const rlimit limit{files["soft"], files["hard"]};
  ::setrlimit(RLIMIT_NOFILE, &limit);
  const std::string process = fmt::format("{}/command-{}", layout::kBundle, ::getpid());
  const std::string pid_file = process + ".pid";
  CCTL_CHECK(replaceFile(process, dumpJson(config["process"]), 0600, Sync::kNo));
  CCTL_TRY(
      const int runtime, startCopy([&] {
        return becomeProgram({order.runtime, "--root", layout::kRuntimeState, "exec", "--process",
                              process, "--pid-file", pid_file, layout::kContainerId});
      }));
  const int status =
      awaitInsideCommand(runtime, pid_file, order.is_dump ? kAbandonedDumpGrace : Millis(0));
  ::unlink(process.c_str());
  ::unlink(pid_file.c_str());
  return status;
}

}  // namespace cctl::shim
