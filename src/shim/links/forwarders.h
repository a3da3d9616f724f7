// The forwarders of this host, as the supervisor sees them.
//
// One forwarder of this executable accepts new connections. Those of earlier executables are
// retired: they keep their connections and still get the endpoints, until the last one has ended.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/forwarder.h"
#include "shim/decide/shared_budget.h"
#include "shim/forward/message_channel.h"
#include "shim/os/child.h"

namespace cctl::shim {

// What a forwarder needs in order to serve one link.
struct ServedLink {
  protocol::RouteMessage route;
  uint64_t route_serial = 0;   // changes with `route`
  Fd listener{};               // invalid while the port cannot be bound
  uint64_t socket_serial = 0;  // changes with `listener`
};

// The reports of all forwarders, added up.
struct ForwarderSurvey {
  std::map<int, protocol::LinkCounts> counts;  // by local port
  std::vector<protocol::ForwardedConnection> connections;
  bool complete = true;  // every forwarder has answered
};

class Forwarders {
 public:
  struct Callbacks {
    // A link that a forwarder of an earlier supervisor has. The socket may be invalid.
    std::function<void(const protocol::Link&, Fd listener)> on_found;
    std::function<void()> on_lost;    // the accepting forwarder has ended
    std::function<void()> on_change;  // sync() has work; must not call it at once
    std::function<void(const protocol::TcpAddress&)> on_suspect;
    std::function<void(const protocol::UseMessage&)> on_use;
  };

  // `loop` must outlive it. `digest` is that of this executable.
  Forwarders(EventLoop& loop, std::string root, std::string digest, Callbacks callbacks);

  // Connects to those that are running, and waits up to a second for their links.
  void adopt();
  // Starts, updates and retires forwarders so that exactly `links` are served. After an error,
  // call it again later.
  [[nodiscard]] Result<void> sync(const std::map<int, const ServedLink*>& links);
  // `done` is called at once if there is no forwarder, and at the latest after `patience`.
  void survey(std::vector<std::string> to, Millis patience,
              std::function<void(ForwarderSurvey)> done);
  // Empty unless a forwarder has lately been out of connections.
  std::string shortage() const { return shortage_.describe("the links", loop_.now()); }

 private:
  struct Sent {
    uint64_t route_serial = 0;
    uint64_t socket_serial = 0;
  };
  struct Peer {
    std::optional<MessageChannel> channel;
    std::optional<protocol::GreetingMessage> greeting;
    std::map<int, Sent> sent;  // by local port
  };
  struct Survey {
    ForwarderSurvey result;
    std::set<const Peer*> unanswered;
    std::function<void(ForwarderSurvey)> done;
    Timer timeout;
  };

  Peer& addPeer(Fd connection);
  void onMessage(Peer& peer, ChannelMessage message);
  void onReport(const Peer& peer, protocol::ReportMessage report);
  void stopAwaiting(uint64_t id, const Peer& peer);
  void finishSurvey(uint64_t id);
  [[nodiscard]] Result<void> start();
  static void sendChanges(Peer& peer, const std::map<int, const ServedLink*>& links);

  EventLoop& loop_;
  const std::string root_;
  const std::string digest_;
  const Callbacks callbacks_;
  std::list<Peer> peers_;
  Peer* accepting_ = nullptr;
  std::optional<SteadyTime> last_start_;
  std::list<Child> children_;
  std::map<uint64_t, Survey> surveys_;
  uint64_t next_survey_ = 1;
  LastShortage shortage_;
};

}  // namespace cctl::shim
