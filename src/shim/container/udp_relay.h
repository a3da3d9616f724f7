// Carries the datagrams of one published UDP port to a container's program, and its answers back.
#pragma once

#include <array>
#include <map>
#include <span>
#include <string>

#include "base/fd.h"
#include "shim/os/event_loop.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {

class UdpRelay {
 public:
  // `loop`, the bound socket `entrance` and `scratch` must outlive it.
  UdpRelay(EventLoop& loop, int entrance, const SocketAddress& program, std::span<char> scratch);
  UdpRelay(const UdpRelay&) = delete;
  UdpRelay& operator=(const UdpRelay&) = delete;

 private:
  // The two ends of a client's datagrams. A client accepts an answer only from the address that it
  // has asked, which a socket on all addresses learns from a control message.
  struct Ends {
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(in6_pktinfo))> control{};
    SocketAddress client{};
    uint32_t control_size = sizeof control;

    msghdr messageWith(iovec& data);
  };

  // Each client has a socket of its own, so that the program can tell them apart.
  struct Client {
    Ends ends;
    SteadyTime last_active;
    Fd socket;
    Watch answers;
  };

  void forwardRequest();
  void forwardAnswer(Client& client);
  Client* clientAt(const Ends& ends);

  EventLoop& loop_;
  const int entrance_;
  const SocketAddress program_;
  const std::span<char> scratch_;
  std::map<std::string, Client> clients_;  // by the bytes of their ends
  Watch requests_;
};

}  // namespace cctl::shim
