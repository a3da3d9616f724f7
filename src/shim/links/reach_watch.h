// Finds the endpoints that this host's links and proxy cannot reach, as behind a firewall.
//
// Trial connections can fill a server's log. So a link tries one endpoint on each host when that is
// new, and again only after a real connection has failed. Until then a refusal is no problem,
// because a link may lead to a port that nobody opens or uses.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "protocol/instances.h"
#include "shim/links/link_rules.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

class ReachWatch {
 public:
  class Trial;
  // Destroying it ends the watch. It must not outlive the ReachWatch.
  using Trials = std::vector<std::shared_ptr<Trial>>;
  enum class When { kOnSuspicion, kRegularly };
  // An endpoint of `client` has become unreachable, or reachable again.
  using OnChange =
      std::function<void(const std::string& client, bool is_blocked, std::string text)>;

  ReachWatch(EventLoop& loop, OnChange on_change) : loop_(loop), on_change_(std::move(on_change)) {}

  // `client` is the service that connects. An endpoint that it already watches keeps its result.
  [[nodiscard]] Trials watch(const std::string& client,
                             const std::vector<Destination>& destinations, When when);
  void suspect(const protocol::TcpAddress& address);
  // Gives blocked endpoints a moment to show that they are back. Without any, `done` runs at once.
  void refresh(std::function<void()> done);
  std::vector<protocol::BlockedEndpoint> blocked(const std::string& client) const;

 private:
  using Key = std::pair<std::string, protocol::TcpAddress>;

  EventLoop& loop_;
  const OnChange on_change_;
  std::map<Key, Trial*> trials_;
  std::vector<std::function<void()>> refreshing_;
  Timer refreshed_;
};

}  // namespace cctl::shim
