#include "shim/forward/tcp_options.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace cctl::shim {
namespace {

// The third is sent after 1.4 s on a fast network.
constexpr int kIgnoredRepeats = 3;

// These fail only on a connection that has ended, which its next read reports.
void setSocketOption(const Fd& socket, int level, int name, int value) {
  ::setsockopt(socket.get(), level, name, &value, sizeof value);
}

}  // namespace

void keepAlive(const Fd& socket, const Keepalive& keepalive) {
  setSocketOption(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
  setSocketOption(socket, IPPROTO_TCP, TCP_KEEPINTVL, keepalive.interval_seconds);
  setSocketOption(socket, IPPROTO_TCP, TCP_KEEPCNT, keepalive.probes);
  // Last, because it restarts the timer, and counts the time that the connection has been idle.
  setSocketOption(socket, IPPROTO_TCP, TCP_KEEPIDLE, keepalive.idle_seconds);
}

void sendWithoutDelay(const Fd& socket) { setSocketOption(socket, IPPROTO_TCP, TCP_NODELAY, 1); }

void resetOnClose(const Fd& socket) {
  const linger at_once{1, 0};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

void deliverOnClose(const Fd& socket) {
  const linger off{0, 0};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_LINGER, &off, sizeof off);
}

int pendingError(const Fd& socket) {
  int error = 0;
  socklen_t size = sizeof error;
  ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  return error;
}

// TCP_USER_TIMEOUT would also end a connection whose peer answers, but does not read.
bool peerIgnoresData(const Fd& socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::getsockopt(socket.get(), IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         (info.tcpi_retransmits >= kIgnoredRepeats || info.tcpi_probes >= kIgnoredRepeats);
}

}  // namespace cctl::shim
