#include "ops/engine/drain_connections.h"

#include <algorithm>

#include "base/text.h"
#include "ops/core/probe.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr Millis kQuiet{500}, kEvery{50};
// A download shows only while its send queue is full, so the drain bridges a pause. The pause must
// be shorter than the extra wait so far, or a series of short requests would hold the drain.
constexpr Millis kLongestDownloadPause{3'000};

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
  const Millis most = std::max(least, time.most);
  Millis answering_until{0};
  CCTL_CHECK(operation.runtime().sleep(least - kQuiet, cancel));
  for (;;) {
    const bool is_over = since(begun) >= most;
    open = connectionsTo(operation, items, is_over);
    if (!open || open->total > 0) busy = operation.runtime().steady();
    if (since(begun) >= least && since(busy) >= kQuiet) return {};
    const Millis waited = since(begun);
    if (open && open->unanswered > 0)
      answering_until = waited + std::clamp(waited - most, kEvery, kLongestDownloadPause);
    const bool has_work = (open && open->queued > 0 && waited < time.most_if_queued) ||
                          waited < std::min(answering_until, time.most_if_unanswered);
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
