// The socket options of forwarded connections (tcp(7)).
#pragma once

#include "base/fd.h"

namespace cctl::shim {

// The kernel probes an idle peer, and fails the connection if no probe is answered.
struct Keepalive {
  int idle_seconds = 0;
  int interval_seconds = 0;
  int probes = 0;
};
inline constexpr Keepalive kOrdinaryKeepalive{30, 10, 3};
inline constexpr Keepalive kUrgentKeepalive{1, 1, 2};

void keepAlive(const Fd& socket, const Keepalive& keepalive);
// The two programs have already decided how to batch their bytes.
void sendWithoutDelay(const Fd& socket);
// Closing the socket will send RST instead of FIN.
void resetOnClose(const Fd& socket);
void deliverOnClose(const Fd& socket);  // undoes that
int pendingError(const Fd& socket);
// Whether the peer has stopped acknowledging data or window probes. Keepalive covers only a
// connection without unacknowledged data.
bool peerIgnoresData(const Fd& socket);

}  // namespace cctl::shim
