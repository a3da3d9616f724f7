// Tells a client that the shim is still working on its request.
#pragma once

#include "protocol/messages.h"
#include "shim/control/control_server.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

// Sends an empty item at each interval until the request is answered. A start or stop can outlast
// the manifest's timeouts: the service may send EXTEND_TIMEOUT_USEC, or the release may be large.
class Heartbeat final : public Request {
 public:
  // `loop` must outlive it.
  Heartbeat(EventLoop& loop, Responder responder, Millis interval = Millis(10'000))
      : loop_(loop), responder_(std::move(responder)), interval_(interval) {
    schedule();
  }

 private:
  void schedule() {
    timer_ = loop_.after(interval_, [this] {
      schedule();
      responder_.item(protocol::encodeReply(protocol::Empty{}));
    });
  }

  EventLoop& loop_;
  Responder responder_;
  const Millis interval_;
  Timer timer_;
};

}  // namespace cctl::shim
