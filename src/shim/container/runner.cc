#include "shim/container/runner.h"

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <charconv>
#include <csignal>
#include <cstdlib>
#include <map>
#include <utility>

#include "base/file.h"
#include "shim/container/bundle.h"
#include "shim/container/filesystems.h"
#include "shim/container/init_process.h"
#include "shim/container/layout.h"
#include "shim/container/name_files.h"
#include "shim/container/network_helpers.h"
#include "shim/container/previous_assets.h"
#include "shim/container/read_only_mounts.h"
#include "shim/os/blocking_children.h"
#include "shim/os/spawn.h"
#include "shim/releases/container_config.h"

namespace cctl::shim {
namespace {

// The launcher has given the holder the service's umask and limits. The helpers need their own.
BundleFacts takeInheritedSettings() {
  BundleFacts facts{.umask = ::umask(022), .terminal = ::isatty(STDOUT_FILENO) != 0};
  ::getrlimit(RLIMIT_NOFILE, &facts.files);
  raiseOwnFileLimit();
  return facts;
}

// Opening /dev/stdout opens the pipe again, and an entry point may have changed to any user.
void openPipesToAllUsers() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (struct stat info{}; ::fstat(stream, &info) == 0 && S_ISFIFO(info.st_mode))
      ::fchmod(stream, stream == STDIN_FILENO ? 0644 : 0622);
}

// Detached, the runtime takes no memory, and the runner sees the program's own status. A terminal
// needs it to stay and copy.
Result<int> startRuntime(const ContainerOrder& order, bool stays) {
  std::vector<std::string> argv{order.runtime, "--root",        layout::kRuntimeState,
                                "run",         "--bundle",      layout::kBundle,
                                "--pid-file",  layout::kPidFile};
  if (!stays) argv.emplace_back("--detach");
  argv.emplace_back(layout::kContainerId);
  return startCopy([&] { return becomeProgram(argv); });
}

// The program may end before the runtime does, and signals may come before the program exists.
Result<int> awaitProgram(int runtime, bool runtime_stays, NetworkHelpers& helpers) {
  int program = runtime_stays ? runtime : 0;
  std::map<int, int> statuses;
  std::vector<int> signals;
  for (;;) {
    while (const auto child = reapAny()) {
      if (program == 0 || child->pid == program) statuses[child->pid] = child->status;
      helpers.onExit(child->pid);
    }
    if (program == 0 && statuses.contains(runtime)) {
      program = readPidFile(layout::kPidFile);
      if (statuses[runtime] != 0 || program == 0) return W_EXITCODE(kContainerFailed, 0);
    }
    if (statuses.contains(program)) return statuses[program];
    if (program != 0)
      for (const int signal : std::exchange(signals, {})) ::kill(program, signal);
    if (const int signal = awaitSignal(helpers.revive()); signal != 0 && signal != SIGCHLD)
      signals.push_back(signal);
  }
}

}  // namespace

Result<int> runContainer(ContainerOrder order, const std::string& dir) {
  BundleFacts facts = takeInheritedSettings();
  // The holder passes on the signals of its group. A terminal serves only that group.
  if (!facts.terminal) ::setpgid(0, 0);
  if (const char* type = std::getenv("TERM")) order.env["TERM"] = type;

  CCTL_CHECK(mountContainerRoot(order, dir));
  NetworkHelpers helpers(order);
  CCTL_CHECK(helpers.create());
  CCTL_TRY(facts.user, findContainerUser(order));
  CCTL_CHECK(createVolumes(order, facts.user));
  if (const Result<void> added = addPreviousAssets(order); !added)
    reportToLog("some assets of the previous release are missing: " + added.error().message);
  CCTL_TRY(const Fd init_report, order.has_shim_init ? insertShimInit(order) : Result<Fd>());
  CCTL_CHECK(giveConfigTo(facts.user, order.conf_dir));
  CCTL_CHECK(protectReadOnlyMounts(order.mounts));
  CCTL_CHECK(writeNameFiles(order));
  CCTL_CHECK(replaceFile(layout::kConfig, runtimeConfig(order, facts), 0600, Sync::kNo));
  openPipesToAllUsers();

  CCTL_TRY(const int runtime, startRuntime(order, facts.terminal));
  CCTL_CHECK(helpers.start());
  CCTL_TRY(const int first_status, awaitProgram(runtime, facts.terminal, helpers));
  const int status = statusBehindInit(init_report, first_status);
  if (WIFEXITED(status)) helpers.flush(status == 0);
  return status;
}

int readPidFile(const std::string& path) {
  const std::string text = readFile(path).value_or("");
  int pid = 0;
  std::from_chars(text.data(), text.data() + text.size(), pid);
  return pid;
}

}  // namespace cctl::shim
