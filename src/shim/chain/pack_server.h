// Sends a growing pack to the next host of a chain.
//
// Anybody can connect, but gets only a greeting until it proves the key. Handshakes run side by
// side, and only a proven peer replaces the one that is being served.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "shim/chain/hop.h"

namespace cctl::shim {

class PackServer {
 public:
  // `rate` is in bytes per second; 0: no limit. The references must outlive it.
  PackServer(EventLoop& loop, const ChainPack& pack, Fd listener, uint64_t rate);

  // Call it when the pack has grown. It also looks by itself, because an upload does not say so.
  void sendMore();

 private:
  void accept();
  void onEvents(uint64_t id);
  [[nodiscard]] Result<void> sendToPeer(Hop& peer);

  EventLoop& loop_;
  const ChainPack& pack_;
  Fd listener_;
  uint64_t rate_;
  Watch watch_;
  std::map<uint64_t, std::unique_ptr<Hop>> hops_;  // by the order of their arrival
  uint64_t arrivals_ = 0;
  uint64_t peer_ = 0;    // the key of the proven one
  uint64_t offset_ = 0;  // of what it gets next
  SteadyTime busy_until_{};
  Timer next_look_;
  std::string buffer_;
};

}  // namespace cctl::shim
