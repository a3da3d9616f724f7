#include "cli/program.h"

#include <sys/resource.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <exception>

#include "base/version.h"
#include "cli/app.h"
#include "cli/leave.h"
#include "cli/terminal/output.h"

extern "C" {
extern const unsigned char clusterctl_shim_begin[];
extern const unsigned char clusterctl_shim_end[];
extern const char clusterctl_shim_sha256[];
// The shim of the other architecture. Null except in packages (cmake/package.cmake).
extern const char clusterctl_other_shim_begin[] __attribute__((weak));
extern const char clusterctl_other_shim_end[] __attribute__((weak));
extern const char clusterctl_other_shim_sha256[] __attribute__((weak));
}

namespace {

cctl::CancelToken* cancel_token = nullptr;  // for the handler only

using Clock = std::chrono::steady_clock;

// timeout(1) signals its command and then the group that this is in: no second wish. On a machine
// with much to do that takes its time.
constexpr Clock::duration kSameInterrupt = std::chrono::milliseconds(200);
constexpr Clock::duration kSameSender = std::chrono::seconds(1);

std::atomic<Clock::rep> first_interrupt{0};
std::atomic<pid_t> first_sender{0};  // 0: the terminal
std::atomic<int> first_number{0};

// The first asks for an orderly end; the second does not wait for it. A terminal that is closed is
// no wish of a person, and is told twice: by the shell, and when that has ended.
void onInterrupt(int number, siginfo_t* info, void*) {
  const Clock::rep now = Clock::now().time_since_epoch().count();
  const pid_t sender = info->si_code == SI_USER ? info->si_pid : 0;
  Clock::rep first = 0;
  if (first_interrupt.compare_exchange_strong(first, now)) {
    first_sender = sender;
    first_number = number;
    return cancel_token->cancel();
  }
  const bool same = sender != 0 && sender == first_sender && number == first_number;
  if (number != SIGHUP && Clock::duration(now - first) >= (same ? kSameSender : kSameInterrupt))
    cctl::cli::leaveAtOnce();
}

void handleSignals(cctl::CancelToken& cancel) {
  cancel_token = &cancel;
  struct sigaction action {};
  action.sa_sigaction = onInterrupt;
  action.sa_flags = SA_SIGINFO;
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) ::sigaction(number, &action, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
}

// Each host takes a few descriptors, and there may be hundreds. Best effort: the old limit serves
// fewer hosts.
void raiseFileLimit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

cctl::ops::ShimImage embeddedShim() {
  const auto* begin = reinterpret_cast<const char*>(clusterctl_shim_begin);
  const std::string_view own(begin,
                             static_cast<size_t>(clusterctl_shim_end - clusterctl_shim_begin));
  const char *first = clusterctl_other_shim_begin, *last = clusterctl_other_shim_end;
  const std::string_view other(first, last);
#if defined(__aarch64__)
  return {other, other.empty() ? "" : clusterctl_other_shim_sha256, cctl::kVersion, own};
#else
  return {own, clusterctl_shim_sha256, cctl::kVersion, other};
#endif
}

}  // namespace

namespace cctl::cli {

int program(int argc, char** argv, const StepHook& on_step) {
  holdStandardStreams();
  raiseFileLimit();
  CancelToken cancel;
  handleSignals(cancel);
  try {
    return exitCodeAfterResults(
        runCommandLine({argv + 1, argv + argc}, embeddedShim(), cancel, on_step));
  } catch (const std::exception& error) {
    tell(stderr, fmt::format("clusterctl: a fault of the program itself: {}; please report it\n",
                             error.what()));
    return 1;
  }
}

}  // namespace cctl::cli
