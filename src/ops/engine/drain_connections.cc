#include "ops/engine/drain_connections.h"

#include <algorithm>

#include "base/text.h"
#include "ops/core/probe.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr Millis kQuiet{500}, kEvery{50};

// nullopt when one of the hosts cannot tell.
std::optional<protocol::ConnectionsReply> connectionsTo(Operation& operation,
                                                        const std::vector<OldGeneration>& items,
                                                        bool counts_queued) {
  const auto replies = forEachOf<protocol::ConnectionsReply>(
      operation.fleet, items, [&](const OldGeneration& item) -> Result<protocol::ConnectionsReply> {
        protocol::ConnectionsRequest request;
        request.service = item.id.service.str();
        request.index = item.id.index;
        request.generation = item.generation;
        request.most = 0;
        request.counts_queued = counts_queued;
        return askHost<protocol::ConnectionsReply>(operation.fleet, item.host, request);
      });
  protocol::ConnectionsReply sum;
  for (const auto& reply : replies) {
    if (!reply) return std::nullopt;
    sum.total += reply->total;
    sum.queued += reply->queued;
    sum.unanswered += reply->unanswered;
  }
  return sum;
}

}  // namespace

Result<void> drainConnections(Operation& operation, const std::vector<OldGeneration>& items,
                              DrainTime time, const CancelToken* cancel) {
  const Millis least = std::max(kLeastDrain, time.least);
  const auto begun = operation.runtime().steady();
  const auto since = [&](SteadyTime then) {
    return std::chrono::duration_cast<Millis>(operation.runtime().steady() - then);
  };
  std::optional<protocol::ConnectionsReply> open;
  SteadyTime busy = begun;
  CCTL_CHECK(operation.runtime().sleep(least - kQuiet, cancel));
  for (;;) {
    const bool is_over = since(begun) >= std::max(least, time.most);
    open = connectionsTo(operation, items, is_over);
    if (!open || open->total > 0) busy = operation.runtime().steady();
    if (since(begun) >= least && since(busy) >= kQuiet) return {};
    const bool has_work =
        open && ((open->queued > 0 && since(begun) < time.most_if_queued) ||
                 (open->unanswered > 0 && since(begun) < time.most_if_unanswered));
    if (is_over && !has_work) break;
    const Millis left = std::max(least - since(begun), kQuiet - since(busy));
    CCTL_CHECK(operation.runtime().sleep(std::min(kEvery, left), cancel));
  }
  if (open && open->total > 0)
    operation.events.step("",
                          fmt::format("{} open after {}; going on (`upgrade.drain` sets the wait)",
                                      counted(static_cast<size_t>(open->total), "connection"),
                                      humanDuration(since(begun))));
  return {};
}

}  // namespace cctl::ops
