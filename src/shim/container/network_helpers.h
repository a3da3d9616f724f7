// The processes that serve a container's private network: the resolver, the gateway, and pasta
// where the kernel does not carry the outbound traffic.
#pragma once

#include <functional>
#include <vector>

#include "base/cancel.h"
#include "base/result.h"
#include "shim/container/gateway.h"
#include "shim/container/link_entrances.h"
#include "shim/container/name_files.h"
#include "shim/container/order.h"
#include "shim/container/resolver.h"

namespace cctl::shim {

class NetworkHelpers {
 public:
  // `order` must outlive it. With the host's network, only resolv.conf is kept current.
  explicit NetworkHelpers(const ContainerOrder& order) : order_(order), links_(order) {}

  // Creates the network, so that the runtime can start.
  [[nodiscard]] Result<void> create();
  // Connects it, starts the helpers, and then lets the runtime's hook end.
  [[nodiscard]] Result<void> start();

  // For any child of the runner. A helper that keeps ending is noted in layout::kNetworkProblem.
  void onExit(int pid);
  // Restarts those that have ended, and follows the forwarder. Returns when to call it again.
  Deadline revive();

  // Gives the gateway a moment to deliver what the program wrote last, and then resets its
  // connections. After a success, it also waits for the links.
  void flush(bool has_succeeded);

 private:
  enum class Kind { kPasta, kResolver, kGateway };
  struct Helper {
    Kind kind;
    std::function<Result<int>()> start;
    int pid = 0;
    Deadline next_start = Deadline::in(Millis(0));
    int exits = 0;  // in the current series
    Deadline series_ends = Deadline::never();
  };

  void awaitGateway(Deadline end);
  void signalGateway(int signal) const;

  const ContainerOrder& order_;
  Fd gate_;
  ResolverSockets resolver_;
  ResolvConfFollower resolv_conf_;
  Gateway ports_;
  LinkEntrances links_;
  std::vector<Helper> helpers_;
  Deadline problem_ends_ = Deadline::never();
};

}  // namespace cctl::shim
