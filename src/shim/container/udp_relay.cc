#include "shim/container/udp_relay.h"

#include <algorithm>
#include <cstring>

namespace cctl::shim {
namespace {

constexpr size_t kMostUdpClients = 1'024;

}  // namespace

UdpRelay::UdpRelay(EventLoop& loop, int entrance, const SocketAddress& program,
                   std::span<char> scratch)
    : loop_(loop),
      entrance_(entrance),
      program_(program),
      scratch_(scratch),
      requests_(loop.watch(entrance, EPOLLIN, [this](uint32_t) { forwardRequest(); })) {}

// A datagram that cannot be sent at once is dropped, as on any network.
void UdpRelay::forwardRequest() {
  SocketAddress from{};
  socklen_t length = sizeof from;
  const ssize_t size =
      ::recvfrom(entrance_, scratch_.data(), scratch_.size(), 0, &from.any, &length);
  if (Client* client = size < 0 ? nullptr : clientAt(from)) {
    client->last_active = loop_.now();
    ::send(client->socket.get(), scratch_.data(), static_cast<size_t>(size), 0);
  }
}

void UdpRelay::forwardAnswer(Client& client) {
  const ssize_t size = ::recv(client.socket.get(), scratch_.data(), scratch_.size(), 0);
  if (size < 0) return;
  client.last_active = loop_.now();
  ::sendto(entrance_, scratch_.data(), static_cast<size_t>(size), 0, &client.address.any,
           sizeof client.address);
}

UdpRelay::Client* UdpRelay::clientAt(const SocketAddress& address) {
  std::string key(sizeof address, '\0');
  std::memcpy(key.data(), &address, sizeof address);
  if (const auto known = clients_.find(key); known != clients_.end()) return &known->second;

  Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const bool is_connected = socket && ::connect(socket.get(), &program_.any, sizeof program_) == 0;
  if (clients_.size() >= (is_connected ? kMostUdpClients : 1))
    clients_.erase(std::ranges::min_element(
        clients_, {}, [](const auto& one) { return one.second.last_active; }));
  if (!is_connected) return nullptr;
  Client& client = clients_[key];
  client.address = address;
  client.socket = std::move(socket);
  client.answers = loop_.watch(client.socket.get(), EPOLLIN,
                               [this, &client](uint32_t) { forwardAnswer(client); });
  return &client;
}

}  // namespace cctl::shim
