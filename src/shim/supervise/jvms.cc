#include "shim/supervise/jvms.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <csignal>
#include <ranges>

#include "base/file.h"
#include "shim/os/proc.h"
#include "shim/os/signal_state.h"
#include "shim/os/spawn.h"

namespace cctl::shim {
namespace {

constexpr size_t kLongestMemoryMap = 32u << 20;
constexpr auto kShellNames =
    std::to_array<std::string_view>({"sh", "ash", "bash", "busybox", "dash", "ksh", "mksh", "zsh"});

// Without the " (deleted)" that follows an upgrade of its package.
std::string executableNameOf(int pid) {
  std::array<char, PATH_MAX> buffer{};
  if (::readlink(fmt::format("/proc/{}/exe", pid).c_str(), buffer.data(), buffer.size() - 1) < 0)
    return {};
  const std::string path = buffer.data();
  const std::string name = path.substr(path.rfind('/') + 1);
  return name.substr(0, name.find(' '));
}

// The kernel keeps 15 characters of a thread's name.
bool hasSignalDispatcher(int pid) {
  const std::string threads = fmt::format("/proc/{}/task", pid);
  return std::ranges::any_of(
      listDir(threads).value_or(std::vector<std::string>()), [&](const std::string& id) {
        return readFile(fmt::format("{}/{}/comm", threads, id)) == "Signal Dispatch\n";
      });
}

// A program that embeds a JVM counts only if it leaves the signals to it.
bool isJvm(int pid) {
  if (executableNameOf(pid) != "java" && !hasSignalDispatcher(pid)) return false;
  const auto map = readFile(fmt::format("/proc/{}/maps", pid), kLongestMemoryMap);
  return map && map->contains("/libjvm.so");
}

}  // namespace

Jvms Jvms::of(const std::vector<int>& processes) {
  Jvms jvms;
  if (processes.empty() || jvms.add(processes.front())) return jvms;
  const int main_pid = processes.front();
  bool has_any = false;
  for (const int pid : processes | std::views::drop(1)) has_any = jvms.add(pid) || has_any;
  jvms.behind_script_ =
      has_any && (!catchesSignal(main_pid, SIGQUIT) ||
                  std::ranges::count(kShellNames, executableNameOf(main_pid)) > 0);
  return jvms;
}

bool Jvms::add(int pid) {
  Fd handle = openPidfd(pid);
  if (!isJvm(pid)) return false;
  if (catchesSignal(pid, SIGQUIT)) printers_.push_back({pid, std::move(handle)});
  return true;
}

void Jvms::requestStacks() const {
  for (const Process& jvm : printers_) signalProcess(jvm.handle, jvm.pid, SIGQUIT);
}

}  // namespace cctl::shim
