// The sockets at which a container's links listen, in its side network.
//
// The runner owns them, and lends them to the host's forwarder. They stay open while the forwarder
// is replaced, so new connections only wait.
#pragma once

#include <vector>

#include "base/cancel.h"
#include "base/fd.h"
#include "shim/container/order.h"

namespace cctl::shim {

class LinkEntrances {
 public:
  // `order` must outlive it.
  explicit LinkEntrances(const ContainerOrder& order) : order_(order) {}

  [[nodiscard]] Result<void> bind();
  // Finds a forwarder, unless one serves them. Returns when to call it again. Also call it after
  // each SIGCHLD, which the process gets when its forwarder ends or retires.
  Deadline lend();
  // Whether the forwarder has yet to take a connection or bytes of the program.
  bool hasBacklog() const;
  // How many connections were closed with bytes that nobody had read.
  uint64_t countDropped() const;

 private:
  bool sendSockets() const;

  const ContainerOrder& order_;
  std::vector<Fd> sockets_;  // one for each link
  Fd forwarder_;
  std::vector<Fd> retired_;  // they take a closed connection for the container's end
  Millis pause_{0};
};

}  // namespace cctl::shim
