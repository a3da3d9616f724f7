// The processes that have lately asked the naming socket for a service. A client that asks before
// each request has no watch, and may have no open connection, so `retire` finds it only here.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/clock.h"

namespace cctl::shim {

// The processes that have looked a service up, and still run.
struct LookupClients {
  std::set<int> pids;
  // For those that have ended, such as the commands of a script: the leaders of their sessions.
  std::set<int> session_leaders;
};

class RecentLookups {
 public:
  static constexpr Millis kRemembered{15'000};

  // A PID with its start time, so that a reused PID is not mistaken for it.
  struct Process {
    int pid = 0;
    uint64_t start_ticks = 0;
    int session = 0;
  };

  void add(const std::string& service, const Process& process, SteadyTime now);
  LookupClients clientsOf(const std::string& service, SteadyTime now) const;

 private:
  struct Lookup {
    Process process;
    SteadyTime at;
  };

  std::map<std::pair<std::string, int>, Lookup> latest_;  // by service and PID
  SteadyTime next_pruning_{};
};

}  // namespace cctl::shim
