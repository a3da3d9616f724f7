#include "shim/os/socket_address.h"

#include <arpa/inet.h>

#include <array>

namespace cctl::shim {
namespace {

template <typename GetName>
std::string socketEndText(int socket, GetName get_name) {
  SocketAddress address{};
  socklen_t size = sizeof address;
  if (get_name(socket, &address.any, &size) != 0) return "";
  std::array<char, INET6_ADDRSTRLEN> ip{};
  if (address.any.sa_family == AF_INET) {
    ::inet_ntop(AF_INET, &address.v4.sin_addr, ip.data(), ip.size());
    return fmt::format("{}:{}", ip.data(), ntohs(address.v4.sin_port));
  }
  ::inet_ntop(AF_INET6, &address.v6.sin6_addr, ip.data(), ip.size());
  return fmt::format("[{}]:{}", ip.data(), ntohs(address.v6.sin6_port));
}

}  // namespace

Result<SocketAddress> socketAddress(const std::string& ip, int port) {
  if (port < 1 || port > 65535) return fail(Code::kBadInput, "{} is not a TCP port", port);
  SocketAddress address{};
  if (::inet_pton(AF_INET, ip.c_str(), &address.v4.sin_addr) == 1) {
    address.v4.sin_family = AF_INET;
    address.v4.sin_port = htons(static_cast<uint16_t>(port));
  } else if (::inet_pton(AF_INET6, ip.c_str(), &address.v6.sin6_addr) == 1) {
    address.v6.sin6_family = AF_INET6;
    address.v6.sin6_port = htons(static_cast<uint16_t>(port));
  } else {
    return fail(Code::kBadInput, "\"{}\" is not an IP address", ip);
  }
  return address;
}

std::string localEndOf(int socket) { return socketEndText(socket, ::getsockname); }
std::string peerEndOf(int socket) { return socketEndText(socket, ::getpeername); }

}  // namespace cctl::shim
