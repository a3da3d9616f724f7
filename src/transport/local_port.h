// A loopback port on this machine whose connections continue as streams to a host.
#pragma once

#include <cstdint>
#include <functional>

#include "base/cancel.h"
#include "base/fd.h"
#include "transport/stream.h"

namespace cctl::ssh {

struct LocalPort {
  Fd socket;
  uint16_t number = 0;
};

// Listens on 127.0.0.1. The number 0 takes any free port.
[[nodiscard]] Result<LocalPort> openLocalPort(uint16_t number);

// Calls `serve` on a thread for each connection, until `cancel` is set and all calls have ended.
void serveLocalPort(const LocalPort& port, const CancelToken& cancel,
                    const std::function<void(const Fd& client)>& serve);

// Copies in both directions until the stream ends. If it breaks, closing `client` will reset it.
void joinWithStream(const Fd& client, Stream& stream, const CancelToken& cancel);

}  // namespace cctl::ssh
