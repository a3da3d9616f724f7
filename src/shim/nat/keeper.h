// Restores the host's rules for NAT while containers use them. Debian's nftables service, for one,
// flushes all rules at each reload.
#pragma once

#include <memory>

#include "shim/launch/command.h"

namespace cctl::shim {

// Runs `clusterctl-shim nat`, which calls setUpNat().
std::unique_ptr<Command> startNatSetUp(EventLoop& loop, Command::Done done);

class NatKeeper {
 public:
  // `loop` must outlive it.
  explicit NatKeeper(EventLoop& loop) : loop_(loop) {}
  NatKeeper(const NatKeeper&) = delete;
  NatKeeper& operator=(const NatKeeper&) = delete;

  // For a host that has had a container. It can be repeated.
  void begin();

 private:
  void poll();
  void repairSoon();

  EventLoop& loop_;
  Fd events_;
  Watch on_events_;
  Timer poll_;
  int polls_ = 0;
  Timer repair_due_;
  std::unique_ptr<Command> repair_;
};

}  // namespace cctl::shim
