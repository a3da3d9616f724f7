// Turns the counters of HAProxy's workers into totals and rates that outlast a reload. Pure.
#pragma once

#include <deque>
#include <map>
#include <string>

#include "protocol/ingress.h"
#include "protocol/traffic.h"
#include "shim/ingress/answer_history.h"

namespace cctl::shim {

// Of one route in one worker. They wrap around.
struct ProxyCounters {
  uint32_t requests = 0;
  uint32_t errors = 0;
  uint32_t answers = 0;
  uint32_t milliseconds = 0;
};
using CountersByRoute = std::map<std::string, ProxyCounters>;  // by proxyRouteKey()

class TrafficHistory {
 public:
  using Amounts = std::map<std::string, protocol::Traffic>;  // by proxyRouteKey()
  struct Growth {
    Amounts amounts{};
    double seconds = 0;
  };

  // The first call only sets the baseline.
  Growth record(const std::string& worker, const CountersByRoute& counters, WallTime now,
                const ServerCounters& servers = {});
  void renew(const std::vector<std::string>& addresses) { servers_.renew(addresses); }
  void discount(const std::string& address, int status) { servers_.discount(address, status); }
  // The errors of a stopped service say nothing about its next start.
  void forgetAnswers(const std::string& key) { recent_.erase(key); }
  protocol::TrafficReply report(const protocol::IngressTable& table,
                                const protocol::TrafficRequest& request, WallTime now) const;

 private:
  struct Recent {
    AnswerWindows windows;
    WallTime busy_since{};
    WallTime last_answer{};
    bool is_presumed = false;  // both times, because an earlier shim has seen the answers
    std::optional<WallTime> failing_since{};
  };
  struct Interval {
    WallTime end;
    double seconds = 0;  // that its samples cover
    Amounts amounts{};
  };
  void addRecent(const std::string& key, const protocol::Traffic& added, WallTime from,
                 WallTime now);
  protocol::Traffic recentRate(const std::string& key, WallTime now) const;

  std::string worker_;
  CountersByRoute counters_;
  WallTime sampled_{};
  Amounts totals_;
  std::map<std::string, Recent> recent_;
  ServerCounters server_counters_;
  ServerHistory servers_;
  std::deque<Interval> intervals_;
};

}  // namespace cctl::shim
