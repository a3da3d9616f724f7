#include "shim/container/udp_relay.h"

#include <algorithm>
#include <cstddef>
#include <cstring>

namespace cctl::shim {
namespace {

constexpr size_t kMostUdpClients = 1'024;

// The host's routes choose the interface of an answer.
void clearArrivalInterface(msghdr& message) {
  cmsghdr* info = CMSG_FIRSTHDR(&message);
  if (info == nullptr) return;
  const size_t offset = info->cmsg_level == IPPROTO_IP ? offsetof(in_pktinfo, ipi_ifindex)
                                                       : offsetof(in6_pktinfo, ipi6_ifindex);
  std::memset(CMSG_DATA(info) + offset, 0, sizeof(int));
}

}  // namespace

msghdr UdpRelay::Ends::messageWith(iovec& data) {
  msghdr message{};
  message.msg_name = &client;
  message.msg_namelen = sizeof client;
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control_size;
  return message;
}

UdpRelay::UdpRelay(EventLoop& loop, int entrance, const SocketAddress& program,
                   std::span<char> scratch)
    : loop_(loop),
      entrance_(entrance),
      program_(program),
      scratch_(scratch),
      requests_(loop.watch(entrance, EPOLLIN, [this](uint32_t) { forwardRequest(); })) {}

// A datagram that cannot be sent at once is dropped, as on any network.
void UdpRelay::forwardRequest() {
  Ends ends;
  iovec data{scratch_.data(), scratch_.size()};
  msghdr message = ends.messageWith(data);
  const ssize_t size = ::recvmsg(entrance_, &message, 0);
  if (size < 0) return;
  ends.control_size = static_cast<uint32_t>(message.msg_controllen);
  clearArrivalInterface(message);
  if (Client* client = clientAt(ends)) {
    client->last_active = loop_.now();
    ::send(client->socket.get(), scratch_.data(), static_cast<size_t>(size), 0);
  }
}

void UdpRelay::forwardAnswer(Client& client) {
  const ssize_t size = ::recv(client.socket.get(), scratch_.data(), scratch_.size(), 0);
  if (size < 0) return;
  client.last_active = loop_.now();
  iovec data{scratch_.data(), static_cast<size_t>(size)};
  const msghdr message = client.ends.messageWith(data);
  ::sendmsg(entrance_, &message, 0);
}

UdpRelay::Client* UdpRelay::clientAt(const Ends& ends) {
  std::string key(sizeof ends.client, '\0');
  std::memcpy(key.data(), &ends.client, sizeof ends.client);
  key.append(ends.control.data(), ends.control_size);
  if (const auto known = clients_.find(key); known != clients_.end()) return &known->second;

  Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const bool is_connected = socket && ::connect(socket.get(), &program_.any, sizeof program_) == 0;
  if (clients_.size() >= (is_connected ? kMostUdpClients : 1))
    clients_.erase(std::ranges::min_element(
        clients_, {}, [](const auto& one) { return one.second.last_active; }));
  if (!is_connected) return nullptr;
  Client& client = clients_[key];
  client.ends = ends;
  client.socket = std::move(socket);
  client.answers = loop_.watch(client.socket.get(), EPOLLIN,
                               [this, &client](uint32_t) { forwardAnswer(client); });
  return &client;
}

}  // namespace cctl::shim
