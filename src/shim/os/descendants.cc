#include "shim/os/descendants.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>

#include "base/file.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostWalked = 4096;

// The kernel lists each child under the thread that has started it, which in a JVM or a Go program
// is rarely the first.
std::vector<int> childrenOfAllThreads(int pid) {
  const std::string threads = fmt::format("/proc/{}/task", pid);
  std::vector<int> children;
  for (const std::string& id : listDir(threads).value_or(std::vector<std::string>())) {
    children.append_range(childrenOf(pid, std::atoi(id.c_str())).value_or(std::vector<int>()));
  }
  return children;
}

std::map<int, std::vector<int>> childrenOfAllProcesses() {
  std::map<int, std::vector<int>> children;
  for (const int pid : allPids())
    if (const auto stat = readProcStat(pid)) children[stat->parent].push_back(pid);
  return children;
}

}  // namespace

std::vector<int> withDescendants(std::vector<int> roots) {
  static const bool kListsChildren = exists("/proc/thread-self/children");  // a build option
  auto scanned = kListsChildren ? std::map<int, std::vector<int>>() : childrenOfAllProcesses();
  std::set<int> known;
  std::erase_if(roots, [&](int pid) { return pid <= 0 || !known.insert(pid).second; });
  for (size_t i = 0; i < roots.size() && roots.size() < kMostWalked; ++i)
    for (const int child : kListsChildren ? childrenOfAllThreads(roots[i]) : scanned[roots[i]])
      if (known.insert(child).second) roots.push_back(child);
  return roots;
}

std::vector<int> withAncestors(int pid) {
  std::vector<int> line;
  for (; pid > 1 && !std::ranges::contains(line, pid);
       pid = readProcStat(pid).value_or(ProcStat()).parent)
    line.push_back(pid);
  return line;
}

}  // namespace cctl::shim
