// One end of a TCP connection between two hosts of a chain. It never blocks.
#pragma once

#include <cstdint>
#include <string>

#include "base/fd.h"
#include "shim/chain/record_stream.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

constexpr Millis kChainHandshakeTime{2'000};

class Hop {
 public:
  // `on_events` runs when it can receive, or can flush what waits; it may destroy this object.
  // `loop` must outlive it.
  Hop(EventLoop& loop, Fd socket, RecordStream::End end, const ChainSecret& secret,
      EventLoop::OnEvents on_events);

  // Appends the content of the records that have come. Fails at the end of the connection.
  [[nodiscard]] Result<void> receive(std::string& content);
  // Sends as much of the stream's output as the socket takes. With `has_more`, `on_events` also
  // runs when the socket has room again.
  [[nodiscard]] Result<void> flush(bool has_more = false);

  RecordStream stream;
  Timer deadline;  // for its owner

 private:
  Fd socket_;
  Watch watch_;
};

// The pack of a chain. All writers append, so the file's size is how much of it the host has.
struct ChainPack {
  Fd file;
  uint64_t size = 0;
  ChainSecret secret;

  uint64_t stored() const;
};

}  // namespace cctl::shim
