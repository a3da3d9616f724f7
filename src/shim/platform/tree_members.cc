#include "shim/platform/tree_members.h"

#include <unistd.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "shim/os/descendants.h"
#include "shim/os/proc.h"
#include "shim/os/process_tag.h"

namespace cctl::shim {
namespace {

constexpr int kMostRounds = 10;  // of one signal to a group

}  // namespace

std::vector<int> TreeMembers::inCgroup() const {
  return has_cgroup_ ? host_.cgroups.members(name_) : std::vector<int>();
}

std::vector<int> TreeMembers::all() const {
  if (main_.pid == 0) return {};
  std::vector<int> pids{main_.pid};
  if (!aliveProcess(main_.pid, main_.start_ticks)) pids.clear();
  if (const auto orphans = orphansOfAnchor()) {
    pids.append_range(inCgroup());
    pids.append_range(*orphans | std::views::filter([this](int pid) { return contains(pid); }));
  } else {
    pids.append_range(remaining());
  }
  pids = withDescendants(std::move(pids));
  seen_.clear();
  for (const int pid : pids)
    if (const auto stat = readProcStat(pid)) seen_[pid] = stat->start_ticks;
  return pids;
}

// What a shim of version 0.1.0 started has no tag, only its environment.
bool TreeMembers::contains(int pid) const {
  const auto stat = readProcStat(pid);
  if (!stat || stat->dead()) return false;
  if (stat->session == main_.pid && ownsSession(stat->start_ticks)) return true;
  if (const auto seen = seen_.find(pid); seen != seen_.end() && seen->second == stat->start_ticks)
    return true;
  return processTagOf(pid) == tag_ || std::ranges::count(inCgroup(), pid) > 0 ||
         nameByEnvironment(environmentOf(pid), host_.root) == name_;
}

// A session's number is reused once its leader is reaped and its last member is gone. A member that
// is older than the last observation was in it then, because only fork joins a session.
bool TreeMembers::ownsSession(uint64_t member_start_ticks) const {
  if (main_.own_child) return true;  // not reaped
  const auto leader = readProcStat(main_.pid);
  if (leader) return leader->start_ticks == main_.start_ticks;
  return member_start_ticks < main_.seen_ticks;
}

// A process in a session of its own shows up only when its parent ends, as a child of the anchor.
// If a child has ended, its children may have arrived after the list was read. The owner of a dying
// child cannot be read, so it counts. nullopt if the anchor does not get this tree's orphans.
std::optional<std::vector<int>> TreeMembers::orphansOfAnchor() const {
  std::vector<int> pids;
  std::set<int> ended;
  for (bool is_whole = false; !is_whole;) {
    const auto children = main_.under_anchor ? childrenOf(host_.anchor) : std::nullopt;
    if (!children || ::getppid() != host_.anchor) return std::nullopt;
    is_whole = true;
    pids.clear();
    for (const int child : *children) {
      if (child == ::getpid() || child == main_.pid || host_.survivors.holds(child)) continue;
      const bool is_ours = contains(child);
      const auto stat = readProcStat(child);
      if (!stat || stat->dead())
        is_whole = !ended.insert(child).second && is_whole;
      else if (is_ours || stat->ending())
        pids.push_back(child);
    }
  }
  return pids;
}

// Orphans from a time without a supervisor. If their anchor has died too, they belong to init or to
// the subreaper above the anchor.
std::vector<int> TreeMembers::orphansElsewhere() const {
  const std::string main = fmt::format("{}={}", kMainPid, main_.pid);
  // All runs of a generation have the same tag.
  const int newest = host_.survivors.pidOf(name_);
  const bool is_newest_run = newest == 0 || newest == main_.pid;
  const auto is_ours = [&](int pid, const ProcStat& stat) {
    if (is_newest_run && processTagOf(pid) == tag_) return true;
    if (stat.terminal != 0) return false;
    const std::vector<std::string> environment = environmentOf(pid);
    return std::find(environment.begin(), environment.end(), main) != environment.end() &&
           nameByEnvironment(environment, host_.root) == name_;
  };
  const auto anchor = readProcStat(host_.anchor);
  std::vector<int> pids;
  for (const int parent : std::set<int>{1, host_.anchor, anchor ? anchor->parent : ::getppid()}) {
    const auto children = childrenOf(parent);
    for (const int child : children ? *children : std::vector<int>())
      if (const auto stat = readProcStat(child);
          stat && !stat->dead() && is_ours(child, *stat) && isOfThisHost(child, host_.root))
        pids.push_back(child);
  }
  return pids;
}

std::vector<int> TreeMembers::remaining() const {
  const auto under_anchor = orphansOfAnchor();
  std::set<int> pids;
  for (const int pid : inCgroup()) pids.insert(pid);
  if (!main_.own_child || !under_anchor)
    for (const int pid : orphansElsewhere()) pids.insert(pid);
  pids.erase(main_.pid);
  for (const int pid : under_anchor ? *under_anchor : sessionMembers(main_.pid, main_.start_ticks))
    pids.insert(pid);
  return {pids.begin(), pids.end()};
}

void TreeMembers::signal(const std::vector<int>& pids, int number) const {
  for (const int member : pids) {
    const Fd handle = openPidfd(member);
    if (contains(member)) signalProcess(handle, member, number);  // now that the descriptor pins it
  }
}

// Another process's child may be reaped at any time, and its group's number reused. Before
// Linux 6.9 its descriptor cannot signal the group, so each member is signalled by its own, and new
// members in a further round.
void TreeMembers::signalMainGroup(int number) const {
  if (main_.own_child) {
    signalOwnGroup(main_.pid, number);
    return;
  }
  const auto main = aliveProcess(main_.pid, main_.start_ticks);
  const int group = main ? main->group : main_.pid;  // after MAINPID it may not be the leader
  if (group == main_.pid && signalGroup(main_.pidfd, number)) return;
  // At once, or a command that the program's signal handler starts would get the signal too.
  if (main && group > 1) {
    signalOwnGroup(group, number);
    return;
  }
  std::set<int> signalled;
  for (int round = 0; round < kMostRounds; ++round) {
    std::vector<int> due;
    for (const int pid : sessionMembers(main_.pid, main_.start_ticks))
      if (const auto stat = readProcStat(pid);
          stat && stat->group == group && signalled.insert(pid).second)
        due.push_back(pid);
    if (due.empty()) return;
    signal(due, number);
  }
}

}  // namespace cctl::shim
