// Removes the only things that outlast a container: its writable layer and its control group.
// It polls, because a holder may belong to a keeper or to an earlier supervisor. The keeper of
// the rules for NAT and the watch for databases start with it.
#pragma once

#include <string>
#include <vector>

#include "shim/host.h"
#include "shim/nat/keeper.h"
#include "shim/os/background.h"
#include "shim/platform/layer_watch.h"

namespace cctl::shim {

class ContainerSweeper {
 public:
  // `host` must outlive it. It rests until the host has had a container.
  explicit ContainerSweeper(Host& host);
  ContainerSweeper(const ContainerSweeper&) = delete;
  ContainerSweeper& operator=(const ContainerSweeper&) = delete;
  ~ContainerSweeper();

 private:
  void sweepSoon();
  std::vector<std::string> releaseEnded() const;

  Host& host_;
  Background remover_;
  NatKeeper nat_;
  LayerWatch layers_{host_};
  Timer timer_;
};

}  // namespace cctl::shim
