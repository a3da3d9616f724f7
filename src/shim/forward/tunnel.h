// Copies the bytes of one established connection in both directions.
//
// A tunnel has no buffer. It peeks at the sender's socket, and then discards only the bytes that
// the receiver's socket took. A slow receiver therefore holds back its sender through TCP itself.
#pragma once

#include <functional>
#include <memory>
#include <span>

#include "protocol/forwarder.h"
#include "shim/forward/dialer.h"

namespace cctl::shim {

// The container from whose private network connections come.
struct ClientContainer {
  int runner = 0;  // a PID
  bool has_ended = false;
};
using ClientOrigin = std::shared_ptr<const ClientContainer>;  // null: the host's network

class Tunnel {
 public:
  // `scratch` is shared with other tunnels, and must outlive it like `loop`. `on_end` is called
  // from the loop, and must destroy the Tunnel.
  Tunnel(EventLoop& loop, std::span<char> scratch, Fd client, ClientOrigin origin,
         Upstream upstream, std::function<void()> on_end);
  Tunnel(const Tunnel&) = delete;
  Tunnel& operator=(const Tunnel&) = delete;

  enum class Health {
    kServed,   // its endpoint is ready; no check is needed until that changes
    kSuspect,  // its endpoint is not ready or its host is down, but it may answer; check again soon
    kDead,     // destroy it, which resets both sides
  };
  // Sets the keepalive that suits the state of the endpoint. The probes are no new connections, so
  // a draining endpoint does not notice them.
  Health check(bool needs_ready);

  protocol::ForwardedConnection ends() const;
  // Whether the server has ended the connection first, soon, and without a byte.
  bool wasTurnedAway() const { return is_servers_end_ && !server_.has_sent; }
  Backend& backend() const { return *backend_; }

 private:
  struct Side {
    Fd socket;
    Watch watch{};
    bool readable = false;
    bool writable = true;
    bool has_urgent = false;  // it has sent urgent data
    bool has_fin = false;     // its FIN has arrived
    bool ended = false;       // its FIN was passed on
    bool has_sent = false;
  };

  void watch(Side& side);
  void onEvents(Side& side, uint32_t events);
  bool isClientGone() const { return origin_ && origin_->has_ended; }
  void pump();
  void noteEnd(const Side& side);
  void abort();
  bool copy(Side& from, Side& to);
  void resetBoth() const;
  void end();

  EventLoop& loop_;
  const std::span<char> scratch_;
  Side client_;
  const ClientOrigin origin_;
  Side server_;
  const BackendUse backend_;
  std::function<void()> on_end_;
  std::optional<bool> was_served_;  // at the last check
  bool aborted_ = false;
  const SteadyTime began_ = loop_.now();
  bool is_ending_ = false;       // either side has closed or failed
  bool is_servers_end_ = false;  // the server was the first to do so, and soon
  Timer resume_;
};

}  // namespace cctl::shim
