// One link in the forwarder: its listening sockets, its endpoints and its connections.
#pragma once

#include <list>
#include <map>
#include <set>
#include <span>
#include <string>

#include "protocol/forwarder.h"
#include "shim/forward/outage.h"
#include "shim/forward/tunnel.h"

namespace cctl::shim {

// What the routes of one forwarder share.
struct RouteResources {
  EventLoop& loop;
  std::span<char> scratch;
  size_t most_connections = 0;
  size_t most_waiting = 0;  // per route
  size_t connections = 0;   // open and waiting
  Balancer::OnFailure on_failure{};
  std::function<void()> on_use{};  // a route has connections to report
  // Whether a service gets one of the last connections; see decide/shared_budget.h.
  std::function<bool(const std::string& service)> shares_with{};
};

class Route {
 public:
  static constexpr Millis kCheckEvery{250};

  // `shared` must outlive it.
  explicit Route(RouteResources& shared) : shared_(shared), balancer_(shared.on_failure) {}
  Route(const Route&) = delete;
  Route& operator=(const Route&) = delete;

  void update(const protocol::RouteMessage& message);
  // `socket` is listening and non-blocking. An invalid one ends the listening.
  void listenOn(Fd socket);
  // A further listening socket, in the private network of a container.
  void addEntrance(const ClientOrigin& origin, Fd socket);
  // For a container that has ended. What it has sent is still delivered.
  void removeEntrance(const ClientOrigin& origin);
  void stopListening();

  const protocol::Link& link() const { return link_; }
  const Fd& listener() const { return listener_.socket; }
  size_t connections() const { return waiting_.size() + open_.size(); }
  bool hasConnections() const { return connections() > 0; }
  protocol::LinkCounts counts() const;
  // The number of connections since the last call.
  uint64_t takeUses() { return std::exchange(uses_, 0); }
  // Adds its connections to these endpoints, until `found` has `most`.
  void listConnections(const std::set<std::string>& to, size_t most,
                       std::vector<protocol::ForwardedConnection>& found) const;

 private:
  struct Listener {
    ClientOrigin origin;
    Fd socket;
    Watch watch;
    Timer pause;
  };

  void setSocket(Listener& listener, Fd socket);
  void watchListener(Listener& listener);
  // Returns whether more connections may be waiting.
  bool accept(Listener& listener);
  void onDialed(uint64_t id, Fd client, ClientOrigin origin, std::optional<Upstream> upstream);
  bool hasRoom() const;
  void turnAway(const Fd& client);
  void onTunnelEnd(uint64_t id);
  void checkSoon();
  void checkTunnels();

  RouteResources& shared_;
  protocol::Link link_;
  bool is_stopped_ = false;
  bool resets_others_ = false;
  Balancer balancer_;
  LinkOutage outage_;
  Listener listener_;
  std::list<Listener> entrances_;
  uint64_t next_id_ = 0;
  std::map<uint64_t, Dialer> waiting_;  // in the order of arrival
  std::map<uint64_t, Tunnel> open_;
  uint64_t failed_ = 0;
  uint64_t connected_ = 0;  // these two count only with zones
  uint64_t crossed_ = 0;
  uint64_t uses_ = 0;
  Timer check_;  // only while a tunnel is new or suspect
};

}  // namespace cctl::shim
