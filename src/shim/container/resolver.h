// The name server of a container's private network, at Docker's address 127.0.0.11.
//
// It answers the container's own names, and relays every other query from the host's network to the
// servers that the host uses at that moment. It has no cache. A server that was silent is asked
// last, until it answers again.
#pragma once

#include <list>
#include <map>
#include <optional>

#include "shim/container/dns_lookup.h"
#include "shim/container/dns_message.h"
#include "shim/container/order.h"

namespace cctl::shim {

struct ResolverSockets {
  Fd udp;
  Fd tcp;  // listens
};

class Resolver {
 public:
  // `loop` and `sockets` must outlive it. `servers` is called for each relayed query.
  Resolver(EventLoop& loop, const ResolverSockets& sockets, DnsNames names,
           std::function<NameServers()> servers);
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

 private:
  // Its queries are answered one at a time.
  struct Client {
    Fd socket;
    Watch watch;
    Timer idle;
    std::string received;
    std::string unsent;
    std::optional<DnsLookup> lookup;
  };
  using ClientPlace = std::list<Client>::iterator;

  NameServers chooseServers(const std::string& query);
  void answerDatagram();
  void acceptClient();
  void serve(ClientPlace client);

  EventLoop& loop_;
  const ResolverSockets& sockets_;
  const DnsNames names_;
  const std::function<NameServers()> servers_;
  SilentServers silent_;
  std::list<DnsLookup> retries_;  // of the silent servers; no client waits for them
  SteadyTime next_retry_{};
  uint64_t datagrams_ = 0;
  std::map<uint64_t, DnsLookup> lookups_;  // the oldest first
  std::list<Client> clients_;              // the oldest first
  Watch udp_;
  Watch tcp_;
};

// They are in the side network, so the program can listen on port 53 itself.
[[nodiscard]] Result<ResolverSockets> bindResolver();

// Drops all privileges, and serves until the process is killed.
[[nodiscard]] Result<int> serveResolver(const ResolverSockets& sockets,
                                        const ContainerOrder& order);

}  // namespace cctl::shim
