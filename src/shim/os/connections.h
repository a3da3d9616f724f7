// TCP connections as the kernel tells them (/proc/net/tcp, proc(5)), and whose they are.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/diagnostics.h"
#include "protocol/forwarder.h"
#include "shim/os/running_instance.h"

namespace cctl::shim {

// Items of one answer: they are all made at once.
constexpr int kMostConnections = 10'000;

enum class TcpState {
  kEstablished = 1,
  kSynSent,
  kSynReceived,
  kFinWait1,
  kFinWait2,
  kTimeWait,
  kClose,
  kCloseWait,
  kLastAck,
  kListen,
  kClosing,
  kNewSynReceived,
};

// One line of the table.
struct TcpSocket {
  std::string local_address;  // "10.0.0.1", "::1"; IPv4 in IPv6 as IPv4
  int local_port = 0;
  std::string peer_address;
  int peer_port = 0;
  TcpState state = TcpState::kClose;
  uint64_t inode = 0;       // 0: no process has it
  uint64_t unanswered = 0;  // retransmissions and probes since the peer last answered
  uint64_t received = 0;    // unread bytes; of a listener, the length of its accept queue

  std::string local() const;  // "10.0.0.1:80", "[::1]:80"
  std::string peer() const;
};

// Both of /proc/net/tcp and tcp6; lines that are neither are passed over.
// The kernel repeats rows if sockets are opened while the table is read. So each pair of addresses
// appears once in the result, with its last row.
std::vector<TcpSocket> parseTcpTable(std::string_view text);

std::vector<TcpSocket> tcpSockets(const std::string& directory = "/proc/net");
std::vector<protocol::TcpListener> tcpListeners();
// The inodes of those of `sockets` that the process has open.
std::set<uint64_t> socketsHeldBy(int pid, const std::vector<TcpSocket>& sockets);

std::string commandOf(int pid);  // empty if it has ended
// The instance that the process belongs to, or null.
const RunningInstance* serviceOf(int pid, const std::vector<RunningInstance>& running);

// To the ports of these services. A port that generations share counts for the one whose process
// has accepted the connection.
std::vector<protocol::TcpConnection> connectionsToServices(
    const protocol::ConnectionsRequest& request, const std::vector<RunningInstance>& running);

// How many of those wait in an accept queue that would end with the process.
int countQueued(const protocol::ConnectionsRequest& request,
                const std::vector<RunningInstance>& running);

// Who has accepted the connection of this client to that port here: nobody yet (nullopt), one of
// these processes, or whoever else (0).
std::optional<int> acceptorOf(const std::string& client_address, int client_port, int port,
                              const std::vector<int>& pids);

// From any process here to one of these "ADDRESS:PORT". Each of `forwarded` has the addresses that
// the server sees, and belongs to the process that connected to the forwarder.
std::vector<protocol::TcpConnection> connectionsFromHere(
    const std::vector<std::string>& to, const std::vector<RunningInstance>& running,
    const std::vector<protocol::ForwardedConnection>& forwarded = {});

// Those with a request whose answer has not begun, or is a slow download. A WebSocket or another
// stream is not among them.
int countUnanswered(const std::vector<protocol::TcpConnection>& connections);

}  // namespace cctl::shim
