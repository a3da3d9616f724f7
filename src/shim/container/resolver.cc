#include "shim/container/resolver.h"

#include <arpa/inet.h>

#include <array>
#include <cctype>
#include <utility>

#include "base/file.h"
#include "shim/container/layout.h"
#include "shim/container/name_files.h"
#include "shim/container/network.h"
#include "shim/forward/forwarder.h"

namespace cctl::shim {
namespace {

// A further one replaces the oldest, so a silent server cannot block the names that have answers.
constexpr size_t kMostDnsLookups = 1'024;
constexpr size_t kMostDnsClients = 128;
constexpr Millis kDnsClientIdle{30'000};
constexpr Millis kBetweenDnsRetries{1'000};

Result<Fd> bindResolverSocket(int type) {
  return openInNetwork(layout::kSideNetwork, [type] {
    return bindSocket(layout::kResolver, layout::kResolverPort, type);
  });
}

}  // namespace

Resolver::Resolver(EventLoop& loop, const ResolverSockets& sockets, DnsNames names,
                   std::function<NameServers()> servers)
    : loop_(loop),
      sockets_(sockets),
      names_(std::move(names)),
      servers_(std::move(servers)),
      udp_(loop.watch(sockets.udp.get(), EPOLLIN, [this](uint32_t) { answerDatagram(); })),
      tcp_(loop.watch(sockets.tcp.get(), EPOLLIN, [this](uint32_t) { acceptClient(); })) {}

// The first server may know names that the others lack, so a copy of the query finds it again.
NameServers Resolver::chooseServers(const std::string& query) {
  NameServers servers = servers_();
  std::vector<SocketAddress> silent;
  for (const SocketAddress& one : std::exchange(servers.addresses, {}))
    (silent_.contains(one) ? silent : servers.addresses).push_back(one);
  for (const SocketAddress& one : silent) servers.addresses.push_back(one);
  if (silent.empty() || loop_.now() < next_retry_) return servers;
  next_retry_ = loop_.now() + kBetweenDnsRetries;
  retries_.clear();
  for (const SocketAddress& one : silent)
    retries_.emplace_back(loop_, silent_, NameServers{{one}, servers.timeout}, query, false,
                          [](const std::string&) {});
  return servers;
}

void Resolver::answerDatagram() {
  std::array<char, kLongestDnsMessage> block;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  SocketAddress from{};
  socklen_t length = sizeof from;
  const ssize_t got =
      ::recvfrom(sockets_.udp.get(), block.data(), block.size(), 0, &from.any, &length);
  const std::string query(block.data(), got < 0 ? 0 : static_cast<size_t>(got));
  if (!isDnsQuery(query)) return;
  const uint64_t number = ++datagrams_;
  const auto send = [this, from, length, number](const std::string& reply) {
    ::sendto(sockets_.udp.get(), reply.data(), reply.size(), 0, &from.any, length);
    lookups_.erase(number);
  };
  if (const auto answer = answerDnsQuery(query, names_)) return send(*answer);
  if (lookups_.size() == kMostDnsLookups) lookups_.erase(lookups_.begin());
  lookups_.try_emplace(number, loop_, silent_, chooseServers(query), query, false, send);
}

void Resolver::acceptClient() {
  Fd socket(::accept4(sockets_.tcp.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!socket || clients_.size() == kMostDnsClients)
    if (!clients_.empty()) clients_.pop_front();
  if (!socket) return;
  const auto client = clients_.emplace(clients_.end());
  client->socket = std::move(socket);
  serve(client);
}

// Sends the last answer, then takes the next query, and only then reads more.
void Resolver::serve(ClientPlace client) {
  const auto close = [this, client] { clients_.erase(client); };
  const auto await = [&](uint32_t events) {
    client->watch = loop_.watch(client->socket.get(), events, [=, this](uint32_t) {
      const bool is_open = events == EPOLLIN ? receivePending(client->socket, client->received)
                                             : sendPending(client->socket, client->unsent);
      is_open ? serve(client) : close();
    });
    client->idle = loop_.after(kDnsClientIdle, close);
  };
  client->watch.reset();
  client->idle.reset();
  if (!client->unsent.empty()) return await(EPOLLOUT);
  const std::optional<std::string> query = takeDnsMessage(client->received);
  if (!query) return await(EPOLLIN);
  if (!isDnsQuery(*query)) return close();
  if (const auto answer = answerDnsQuery(*query, names_)) {
    client->unsent = frameDnsMessage(*answer);
    return await(EPOLLOUT);
  }
  client->lookup.emplace(loop_, silent_, chooseServers(*query), *query, true,
                         [this, client](const std::string& reply) {
                           client->unsent = frameDnsMessage(reply);
                           serve(client);
                         });
}

Result<ResolverSockets> bindResolver() {
  ResolverSockets sockets;
  CCTL_TRY(sockets.udp, bindResolverSocket(SOCK_DGRAM));
  CCTL_TRY(sockets.tcp, bindResolverSocket(SOCK_STREAM));
  if (::listen(sockets.tcp.get(), kMostDnsClients) != 0) return failErrno(errno, "listen");
  return sockets;
}

Result<int> serveResolver(const ResolverSockets& sockets, const ContainerOrder& order) {
  DnsNames names;
  for (auto& [name, address] : ownNames(order)) {
    for (char& c : name) c = static_cast<char>(std::tolower(c));
    names.emplace(name, ::inet_addr(address.c_str()));
  }
  // A file that only root can read keeps its text of this moment.
  std::string config = readFile(kHostResolvConf).value_or("");
  CCTL_CHECK(dropPrivileges());
  const SystemClock clock;
  EventLoop loop(clock);
  const Resolver resolver(loop, sockets, std::move(names), [&] {
    config = readFile(kHostResolvConf).value_or(config);
    return parseNameServers(config);
  });
  loop.run();
  return 0;
}

}  // namespace cctl::shim
