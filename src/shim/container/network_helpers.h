// The processes that serve a container's private network: pasta, the resolver and the two gateways.
#pragma once

#include <functional>
#include <vector>

#include "base/cancel.h"
#include "base/result.h"
#include "shim/container/gateway.h"
#include "shim/container/order.h"
#include "shim/container/resolver.h"

namespace cctl::shim {

class NetworkHelpers {
 public:
  // `order` must outlive it. With the host's network, nothing here has an effect.
  explicit NetworkHelpers(const ContainerOrder& order) : order_(order) {}

  [[nodiscard]] Result<void> start();
  // Waits for pasta, and then lets the runtime's hook end.
  [[nodiscard]] Result<void> openGate() const;

  // For any child of the runner.
  void onExit(int pid);
  // Restarts those that have ended. Returns when to call it again.
  Deadline revive();

  // Gives the gateways a moment to deliver what the program wrote last.
  void flush();

 private:
  struct Helper {
    const char* name;
    std::function<Result<int>()> start;
    bool is_gateway = false;
    int pid = 0;
    Deadline next_start = Deadline::in(Millis(0));
  };

  const ContainerOrder& order_;
  Fd gate_;
  ResolverSockets resolver_;
  Gateway ports_;
  Gateway links_;
  std::vector<Helper> helpers_;  // pasta is the first
};

}  // namespace cctl::shim
