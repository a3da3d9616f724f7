// Relays one DNS query, unchanged, to the name servers of a resolv.conf.
#pragma once

#include <deque>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "shim/os/event_loop.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {

struct NameServers {
  std::vector<SocketAddress> addresses;
  Millis timeout{5'000};  // how long a client waits before it repeats a query
};
// From the text of a resolv.conf(5). Pure.
NameServers parseNameServers(std::string_view text);

// The servers that were still silent when a later one answered, and have not replied since.
class SilentServers {
 public:
  bool contains(const SocketAddress& server) const { return keys_.contains(keyOf(server)); }
  void add(const SocketAddress& server) { keys_.insert(keyOf(server)); }
  void remove(const SocketAddress& server) { keys_.erase(keyOf(server)); }

 private:
  static std::string keyOf(const SocketAddress& server);

  std::set<std::string> keys_;
};

// Asks the servers in order. The next one is asked as soon as one fails, or when one has used its
// share of the timeout; a late answer still counts.
class DnsLookup {
 public:
  // Called once, from the loop, with a server's reply or with SERVFAIL. It may destroy the lookup.
  using Done = std::function<void(const std::string& reply)>;

  // `loop` and `silent` must outlive it. It updates `silent`.
  DnsLookup(EventLoop& loop, SilentServers& silent, NameServers servers, std::string query,
            bool over_tcp, Done done);
  DnsLookup(const DnsLookup&) = delete;
  DnsLookup& operator=(const DnsLookup&) = delete;

 private:
  // Each has a socket of its own, and so a port that a forger must guess.
  struct Attempt {
    Fd socket;
    Watch watch;
    std::string unsent;
    std::string received;
  };

  void askNext();
  void advance(Attempt& attempt);
  void recordReply(const Attempt& attempt, bool is_final);
  void abandon(Attempt& attempt);
  void finish(std::string reply);

  EventLoop& loop_;
  SilentServers& silent_;
  const NameServers servers_;
  const std::string query_;
  const bool over_tcp_;
  Done done_;
  std::string failure_;  // the reply if no server has a better one
  std::deque<Attempt> attempts_;
  Timer next_;
};

// Sends as much of `bytes` as the socket takes, and removes that. False if it has failed.
bool sendPending(const Fd& socket, std::string& bytes);
// Appends what has arrived. False at the end of the stream, or if it has failed.
bool receivePending(const Fd& socket, std::string& bytes);

}  // namespace cctl::shim
