// Observes where a new instance listens, while a rollout waits for it.
#pragma once

#include "ops/core/operation.h"
#include "ops/ports/port_hint.h"

namespace cctl::ops {

class PortWatch {
 public:
  // The references must outlive it. `endpoint` is the one that the instance will have.
  PortWatch(Operation& operation, const Manifest& manifest, Endpoint endpoint);

  // False if the instance has no port, or its shim cannot list sockets.
  bool isPossible() const;
  // Compares the instance's sockets with its ports. Empty if they fit, or if the host does not
  // answer.
  PortHints observe() const;
  // Call it repeatedly during a wait. It observes about every two seconds, and warns of a hint that
  // has lasted that long, because a program may open its ports one after the other.
  void poll();

 private:
  bool isNews(const std::string& port, const std::string& hint);

  Operation& operation_;
  const Manifest& manifest_;
  const Endpoint endpoint_;
  const Timer timer_;
  Millis polled_at_{0};
  PortHints hints_;
  PortHints reported_;
};

}  // namespace cctl::ops
