// Carries the traffic of published ports into a container's private network.
//
// The runner binds the sockets, and an unprivileged copy of it serves them. A published port
// listens only while the program does, so links and the ingress never take the gateway for the
// program.
#pragma once

#include <csignal>
#include <string>
#include <vector>

#include "base/fd.h"
#include "base/result.h"
#include "protocol/forwarder.h"
#include "shim/container/order.h"

namespace cctl::shim {

struct Gateway {
  struct Entrance {
    Fd socket;
    protocol::TcpAddress to;
  };
  std::vector<Entrance> entrances;
  std::vector<Entrance> udp_entrances;
  Fd program_sockets;  // see openSocketTable()
};

[[nodiscard]] Result<Gateway> bindPorts(const std::vector<PublishedPort>& ports);

// It accepts nothing more, and ends with its last connection.
inline constexpr int kGatewayDrain = SIGUSR1;
// It ends now, and resets each connection that a clean end would cut short.
inline constexpr int kGatewayGiveUp = SIGUSR2;

// Never returns to a privileged state.
[[nodiscard]] Result<int> serveGateway(const Gateway& gateway);

}  // namespace cctl::shim
