// The one answer to "which processes are this instance?": the main process, its orphans, and all
// that descend from either, in any session. An orphan is known by its session, control group, tag
// or environment, or because it was seen as a descendant. A reused PID is never taken for a member.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "shim/host.h"

namespace cctl::shim {

struct MainProcess {
  int pid = 0;  // 0: there is none
  uint64_t start_ticks = 0;
  int session = 0;
  Fd pidfd{};                 // invalid before Linux 5.3
  bool own_child = false;     // so its PID is not reused until the supervisor reaps it
  bool under_anchor = false;  // its orphans become children of the anchor
  uint64_t seen_ticks = 0;    // when its session was last known to be its own
};

class TreeMembers {
 public:
  // `host` and `main` must outlive it.
  TreeMembers(Host& host, const GenerationId& id, bool has_cgroup, const MainProcess& main)
      : host_(host),
        name_(id.name()),
        tag_(tagOf(host.root, id)),
        has_cgroup_(has_cgroup),
        main_(main) {}

  uint64_t tag() const { return tag_; }
  // The main process comes first, while it lives.
  std::vector<int> all() const;
  bool contains(int pid) const;
  // What the ended main process has left. It includes dying processes whose owner is unknown.
  std::vector<int> remaining() const;
  // Skips those that are no members.
  void signal(const std::vector<int>& pids, int number) const;
  void signalMainGroup(int number) const;

 private:
  std::vector<int> inCgroup() const;
  bool ownsSession(uint64_t member_start_ticks) const;
  std::optional<std::vector<int>> orphansOfAnchor() const;
  std::vector<int> orphansElsewhere() const;

  Host& host_;
  const std::string name_;
  const uint64_t tag_;
  const bool has_cgroup_;
  const MainProcess& main_;
  // The start times of the members that all() found last. `su -l` drops all other marks.
  mutable std::map<int, uint64_t> seen_;
};

}  // namespace cctl::shim
