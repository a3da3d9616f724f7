#include "ops/engine/drain_connections.h"

#include <algorithm>

#include "base/text.h"
#include "ops/core/probe.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr Millis kQuiet{500}, kEvery{50};

// nullopt when one of the hosts cannot tell.
std::optional<int> connectionsTo(Operation& operation, const std::vector<OldGeneration>& items) {
  const auto replies = forEachOf<protocol::ConnectionsReply>(
      operation.fleet, items, [&](const OldGeneration& item) -> Result<protocol::ConnectionsReply> {
        protocol::ConnectionsRequest request;
        request.service = item.id.service.str();
        request.index = item.id.index;
        request.generation = item.generation;
        request.most = 0;
        return askHost<protocol::ConnectionsReply>(operation.fleet, item.host, request);
      });
  int total = 0;
  for (const auto& reply : replies) {
    if (!reply) return std::nullopt;
    total += reply->total;
  }
  return total;
}

}  // namespace

Result<void> drainConnections(Operation& operation, const std::vector<OldGeneration>& items,
                              DrainTime time, const CancelToken* cancel) {
  const Millis least = std::max(kLeastDrain, time.least);
  const auto begun = operation.runtime().steady();
  const auto since = [&](SteadyTime then) {
    return std::chrono::duration_cast<Millis>(operation.runtime().steady() - then);
  };
  std::optional<int> open = 0;
  SteadyTime busy = begun;
  CCTL_CHECK(operation.runtime().sleep(least - kQuiet, cancel));
  for (;;) {
    open = connectionsTo(operation, items);
    if (open != 0) busy = operation.runtime().steady();
    if (since(begun) >= least && since(busy) >= kQuiet) return {};
    if (since(begun) >= std::max(least, time.most)) break;
    const Millis left = std::max(least - since(begun), kQuiet - since(busy));
    CCTL_CHECK(operation.runtime().sleep(std::min(kEvery, left), cancel));
  }
  if (open.value_or(0) > 0)
    operation.events.step("", fmt::format("{} open after {}; going on",
                                          counted(static_cast<size_t>(*open), "connection"),
                                          humanDuration(since(begun))));
  return {};
}

}  // namespace cctl::ops
