#include "shim/os/signal_state.h"

#include <sys/syscall.h>

#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <vector>

#include "base/file.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

// `label` is that of a mask in a `status` file, such as "SigCgt".
bool maskHasSignal(const std::string& status, const char* label, int signal) {
  const std::string start = fmt::format("\n{}:", label);
  const size_t at = status.find(start);
  if (at == std::string::npos) return true;
  const uint64_t mask = std::strtoull(status.c_str() + at + start.size(), nullptr, 16);
  return ((mask >> (signal - 1)) & 1) != 0;
}

// A thread in sigwait(3) shows the signals that it waits for as not blocked.
bool mayAwaitSignals(const std::string& thread) {
  if (const auto call = readFile(thread + "/syscall"))
    return call->starts_with(fmt::format("{} ", SYS_rt_sigtimedwait));
  const std::string function = readFile(thread + "/wchan").value_or("0");
  return function == "0" || function.contains("sigtimedwait");
}

}  // namespace

bool isDumpingCore(int pid) { return procNumber(pid, "status", "CoreDumping:") == 1U; }

bool catchesSignal(int pid, int signal) {
  const auto status = readFile(fmt::format("/proc/{}/status", pid));
  return status && maskHasSignal(*status, "SigCgt", signal);
}

// Libraries start threads that block all signals, so one such thread proves nothing.
bool handlesSignal(int pid, int signal) {
  const std::string process = fmt::format("/proc/{}", pid);
  const std::string status = readFile(process + "/status").value_or("");
  if (maskHasSignal(status, "SigCgt", signal) || maskHasSignal(status, "SigIgn", signal))
    return true;
  bool reaches_a_thread = false;
  for (const std::string& id : listDir(process + "/task").value_or(std::vector<std::string>())) {
    const std::string thread = fmt::format("{}/task/{}", process, id);
    const std::string own = readFile(thread + "/status").value_or("");
    if (maskHasSignal(own, "SigBlk", signal) || own.contains("\nState:\tZ")) continue;
    if (mayAwaitSignals(thread)) return true;
    reaches_a_thread = true;
  }
  return !reaches_a_thread;
}

bool defersSignal(int pid, int signal) {
  const auto status = readFile(fmt::format("/proc/{}/status", pid));
  // After TERM, PostgreSQL refuses new clients and waits for the idle ones, and saves nothing.
  if (!status || (signal == SIGTERM && (status->starts_with("Name:\tpostgres\n") ||
                                        status->starts_with("Name:\tpostmaster\n"))))
    return false;
  return !status->contains("\nState:\tZ") && !maskHasSignal(*status, "SigIgn", signal) &&
         handlesSignal(pid, signal);
}

}  // namespace cctl::shim
