#include "shim/container/processes.h"

#include <charconv>

#include "base/file.h"
#include "shim/os/descendants.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

// The children come first. A kernel that does not list them gives further descendants too.
std::vector<int> nearestDescendants(int pid) {
  if (pid == 0) return {};
  if (auto children = childrenOf(pid)) return std::move(*children);
  const std::vector<int> all = withDescendants({pid});
  return {all.begin() + 1, all.end()};
}

// The line "NSpid:" ends with its number in its own namespace.
bool isFirstInNamespace(int pid) {
  const std::string status = readFile(fmt::format("/proc/{}/status", pid)).value_or("");
  return status.contains("\t1\nNSpgid:");
}

}  // namespace

std::string containerNameOf(int holder) {
  static const std::string kBoot = bootId();
  const auto stat = readProcStat(holder);
  return stat && !stat->dead() ? fmt::format("{}-{}-{}", holder, stat->start_ticks, kBoot) : "";
}

// A process that exists, but cannot be read now, keeps its files.
int holderOf(const std::string& container_name) {
  int pid = 0;
  std::from_chars(container_name.data(), container_name.data() + container_name.size(), pid);
  return pid;
}

bool holderLives(const std::string& container_name) {
  const int pid = holderOf(container_name);
  const std::string name = containerNameOf(pid);
  return name.empty() ? exists(fmt::format("/proc/{}", pid)) : name == container_name;
}

int runnerOf(int holder) {
  const std::vector<int> children = nearestDescendants(holder);
  return children.empty() ? 0 : children.front();
}

int containerProgramOf(int holder) {
  for (const int pid : nearestDescendants(runnerOf(holder)))
    if (isFirstInNamespace(pid)) return pid;
  return 0;
}

std::string runnerPath(int holder, const char* path) {
  return fmt::format("/proc/{}/root{}", runnerOf(holder), path);
}

}  // namespace cctl::shim
