#include "ops/engine/drain_connections.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "ops/core/probe.h"
#include "ops/ingress/proxy_counts.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr Millis kQuiet{500}, kEvery{50};
constexpr Millis kEveryWhenOverdue{250};
constexpr Millis kLongestSilentDrain{5'000};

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

std::set<std::string> drainedAddresses(Operation& operation,
                                       const std::vector<OldGeneration>& items) {
  const auto specs =
      forEachOf<protocol::GenerationSpec>(operation.fleet, items, [&](const OldGeneration& item) {
        return generationOn(operation, item.place(), item.generation);
      });
  std::set<std::string> addresses;
  for (size_t i = 0; i < items.size(); ++i)
    if (const auto host = operation.fleet.await(items[i].host); host && specs[i])
      for (const auto& [name, port] : specs[i]->ports)
        addresses.insert(serverAddress((*host)->published_address, port));
  return addresses;
}

// Asks the proxies what they have open at the drained instances.
class ProxiedRequests {
 public:
  ProxiedRequests(Operation& operation, const std::vector<OldGeneration>& items)
      : operation_(operation), items_(items), proxies_(proxyHostsOf(operation.inventory())) {
    std::erase_if(proxies_, [&](const HostName& host) { return operation.deaf.contains(host); });
  }

  // A proxy that has failed to answer is not waited for again.
  protocol::OpenRequests count() {
    if (proxies_.empty()) return {};
    const auto replies =
        askProxies(operation_, proxies_,
                   {.service = items_.front().id.service.str(), .servers = true, .is_fresh = true});
    std::erase_if(proxies_, [&](const HostName& host) { return !replies.contains(host); });
    if (addresses_.empty()) addresses_ = drainedAddresses(operation_, items_);
    protocol::OpenRequests sum;
    for (const auto& [host, reply] : replies)
      for (const auto& [address, open] : reply.open) {
        if (!addresses_.contains(address)) continue;
        sum.requests += open.requests;
        sum.streams += open.streams;
      }
    return sum;
  }

 private:
  Operation& operation_;
  const std::vector<OldGeneration>& items_;
  std::vector<HostName> proxies_;
  std::set<std::string> addresses_;
};

// A link passes bytes, and cannot count requests. The instance's host reports those in its place.
bool hasLinkedClients(const Inventory& inventory, const ServiceName& service) {
  return std::ranges::any_of(inventory.services, [&](const auto& one) {
    return std::ranges::count(one.second.links, service, &ServiceLink::target) > 0;
  });
}

std::string cutRequestsText(const protocol::OpenRequests& open) {
  std::vector<std::string> parts;
  if (open.requests > 0) parts.push_back(counted(open.requests, "request"));
  if (open.streams > 0) parts.push_back(counted(open.streams, "stream"));
  if (parts.empty()) return "";
  return fmt::format(", which cuts {} unless the program finishes first",
                     fmt::join(parts, " and "));
}

// `is_over`: the wait for mere connections has ended.
std::string describeDrainWait(const std::optional<protocol::ConnectionsReply>& open,
                              const protocol::OpenRequests& proxied, bool has_requests,
                              bool is_over, const DrainTime& time) {
  const auto text = [](Millis most, const std::string& what) {
    return fmt::format("waiting up to {} for {}", formatDuration(most), what);
  };
  const auto count = [](auto number, const char* noun) {
    return counted(static_cast<size_t>(number), noun);
  };
  if (!open) return text(time.most, "connections that a host cannot count");
  if (!is_over) return text(time.most, count(open->total, "open connection"));
  if (!has_requests || time.most_if_requested == Millis(0))
    return text(time.most_if_queued, count(open->queued, "queued connection"));
  return text(time.most_if_requested, proxied.requests > 0
                                          ? count(proxied.requests, "open request")
                                          : count(open->unanswered, "unanswered connection"));
}

}  // namespace

Result<void> drainConnections(Operation& operation, const std::vector<OldGeneration>& items,
                              const Manifest& manifest, const DrainSituation& situation,
                              const CancelToken* cancel) {
  const DrainTime time = drainTimeOf(manifest, situation);
  const Millis least = std::max(kLeastDrain, time.least);
  const auto begun = operation.runtime().steady();
  const auto since = [&](SteadyTime then) {
    return std::chrono::duration_cast<Millis>(operation.runtime().steady() - then);
  };
  std::optional<protocol::ConnectionsReply> open;
  SteadyTime busy = begun;
  const Millis most = std::max(least, time.most);
  ProxiedRequests proxies(operation, items);
  protocol::OpenRequests proxied;
  if (least > kLongestSilentDrain)
    operation.events.phase(fmt::format("{}: waiting {} for clients that poll (`upgrade.min_drain`)",
                                       manifest.service, formatDuration(least)));
  CCTL_CHECK(operation.runtime().sleep(least - kQuiet, cancel));
  for (bool has_named_wait = false;;) {
    const Millis asked_at = since(begun);
    const bool is_over = asked_at >= most;
    open = connectionsTo(operation, items, is_over);
    if (!open || open->total > 0) busy = operation.runtime().steady();
    if (since(begun) >= least && since(busy) >= kQuiet) return {};
    const Millis waited = since(begun);
    const bool asks_proxies = is_over && open && open->total > 0 && !manifest.routes.empty();
    proxied = asks_proxies ? proxies.count() : protocol::OpenRequests();
    const bool has_requests =
        proxied.requests > 0 ||
        (asks_proxies && std::cmp_greater(open->unanswered, proxied.streams) &&
         hasLinkedClients(operation.inventory(), manifest.service));
    const bool has_work = (open && open->queued > 0 && waited < time.most_if_queued) ||
                          (has_requests && waited < time.most_if_requested);
    if (is_over && !has_work) break;
    if (asked_at >= std::max(least, kLongestSilentDrain) && (!open || open->total > 0) &&
        !std::exchange(has_named_wait, true))
      operation.events.phase(
          fmt::format("{}: {} (`upgrade.drain` sets the wait)", manifest.service,
                      describeDrainWait(open, proxied, has_requests, is_over, time)));
    const Millis left = std::max(least - since(begun), kQuiet - since(busy));
    CCTL_CHECK(operation.runtime().sleep(std::min(asks_proxies ? kEveryWhenOverdue : kEvery, left),
                                         cancel));
  }
  if (open && open->total > 0)
    operation.events.step(manifest.service.str(),
                          fmt::format("{} still open after {}; not waiting longer{} ({})",
                                      counted(static_cast<size_t>(open->total), "connection"),
                                      humanDuration(since(begun)), cutRequestsText(proxied),
                                      keepsVisitorsWaiting(manifest, situation)
                                          ? "new visitors are waiting; if two versions may use its "
                                            "files at once, set `upgrade.order: start-first`"
                                          : "`upgrade.drain` sets the wait"));
  return {};
}

}  // namespace cctl::ops
