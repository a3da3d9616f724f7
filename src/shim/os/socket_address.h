// The address of a TCP socket, for both IP versions.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <string>

#include "base/result.h"

namespace cctl::shim {

union SocketAddress {
  sockaddr_in6 v6;
  sockaddr_in v4;
  sockaddr any;
};

// kBadInput unless `ip` is an IP address and `port` a port.
[[nodiscard]] Result<SocketAddress> socketAddress(const std::string& ip, int port);

// "10.0.0.1:80" or "[::1]:80"; empty if the socket has no such end.
std::string localEndOf(int socket);
std::string peerEndOf(int socket);

}  // namespace cctl::shim
