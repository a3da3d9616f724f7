// What the readings of the proxy say about its servers: which hang, and which routes have none that
// can be used. It has no clock and does no I/O.
#pragma once

#include "shim/ingress/pool_watch.h"
#include "shim/ingress/proxy_commands.h"

namespace cctl::shim {

class ServerWatch {
 public:
  // Follows these pools from now on, and fills in their `set_aside`.
  void steer(ProxyServers& servers, SteadyTime now);
  // Returns whether steer() would now decide otherwise.
  bool record(const ObservedProxy& observed, SteadyTime now);
  void renew(const std::vector<std::string>& addresses);

  // Whether the next reading should come soon.
  bool isInDoubt(SteadyTime now) const;
  // Sets `hanging_for` and `unusable_for`.
  void addTo(protocol::TrafficReply& reply, const protocol::IngressTable& table,
             SteadyTime now) const;

 private:
  struct Pool {
    PoolWatch watch;
    std::set<std::string> set_aside;
  };
  struct Unusable {
    SteadyTime since{};
    uint64_t answers =
        0;  // a server whose accept queue is full fails its checks, but still answers
  };

  std::map<std::string, Pool> pools_;         // by proxyPoolName()
  std::map<std::string, Unusable> unusable_;  // by proxyBackendName()
};

}  // namespace cctl::shim
