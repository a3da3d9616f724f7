// Follows the servers behind one port of a service: which of them hang and get no new requests for
// a while. It has no clock and does no I/O.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/clock.h"

namespace cctl::shim {

// What one worker of the proxy has counted for a server.
struct ServerActivity {
  uint64_t requests = 0;
  uint64_t answers = 0;    // with any status
  uint64_t succeeded = 0;  // of those
  uint64_t sessions = 0;   // open now
  bool is_up = false;
};
using PoolActivity = std::map<std::string, ServerActivity>;  // by proxyServerName()

class PoolWatch {
 public:
  static constexpr Millis kFirstRest{30'000};
  static constexpr Millis kLongestRest{120'000};

  // Forgets all others.
  void setServers(const std::set<std::string>& names);
  // Another process answers there from now on.
  void renew(const std::string& name);
  void record(const std::string& worker, const PoolActivity& activity, SteadyTime now);

  // At most half of the servers that are up, and none unless another one answers well.
  std::set<std::string> setAside(SteadyTime now) const;
  Millis hangingFor(const std::string& name, SteadyTime now) const;
  // Whether the next reading should come soon.
  bool isInDoubt(SteadyTime now) const;

 private:
  struct Silence {
    uint64_t unanswered = 0;
    SteadyTime since{};
    uint64_t peers_succeeded = 0;  // since then
    Millis rest{0};                // the last one; 0: it does not hang
    SteadyTime rests_until{};
    uint64_t judged = 0;  // `unanswered` at the end of that rest
  };
  struct Server {
    std::optional<ServerActivity> counted{};
    Silence silence{};
    uint64_t failed = 0;  // answers since its last good one

    bool isUp() const { return counted && counted->is_up; }
    uint64_t backlog() const {
      return counted ? std::min(counted->sessions, silence.unanswered) : 0;
    }
    bool isSilent(SteadyTime now) const;
  };
  bool hasAnsweringServer(SteadyTime now) const;
  static uint64_t count(Server& server, const ServerActivity& activity, SteadyTime now);
  static void judge(Server& server, uint64_t backlog_of_peers, SteadyTime now);

  std::string worker_;
  std::map<std::string, Server> servers_;
};

}  // namespace cctl::shim
