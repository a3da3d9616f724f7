#include "ops/ports/port_watch.h"

#include "ops/core/probe.h"

namespace cctl::ops {
namespace {

// A little less than the time between the heartbeats of a start, so that each heartbeat polls.
constexpr Millis kPollPortsEvery{1'500};
constexpr Millis kUsualStart{10'000};

}  // namespace

PortWatch::PortWatch(Operation& operation, const Manifest& manifest, Endpoint endpoint)
    : operation_(operation),
      manifest_(manifest),
      endpoint_(std::move(endpoint)),
      timer_(operation.runtime()) {}

bool PortWatch::isPossible() const {
  return !endpoint_.ports.empty() && operation_.fleet.await(endpoint_.host);
}

PortHints PortWatch::observe() const {
  if (!isPossible()) return {};
  const protocol::ListenersRequest request{
      .service = endpoint_.instance.service.str(),
      .index = endpoint_.instance.index,
      .ports = {endpoint_.ports.begin(), endpoint_.ports.end()}};
  const auto reply = askHost<protocol::ListenersReply>(operation_.fleet, endpoint_.host, request,
                                                       operation_.cancel);
  return reply ? hintsAtPorts(manifest_, endpoint_, reply->listeners) : PortHints();
}

void PortWatch::poll() {
  if (timer_.elapsed() - polled_at_ < kPollPortsEvery) return;
  const PortHints before = std::exchange(hints_, observe());
  polled_at_ = timer_.elapsed();
  for (const auto& [port, hint] : hints_)
    if (before.contains(port) && before.at(port) == hint && isNews(port, hint))
      operation_.events.warning(endpoint_.instance.text(), "so far, " + hint);
  if (hints_.empty() && manifest_.health.awaits_listener && polled_at_ >= kUsualStart &&
      operation_.reported->isNew(fmt::format("{} listens nowhere", manifest_.service)))
    operation_.events.phase(
        fmt::format("waiting for {} to listen on a port; if it opens none, write `health: {{ready: "
                    "off}}`",
                    endpoint_.instance));
}

// Whether this hint is new. All instances of a service would say the same, so only the first one
// reports a port.
bool PortWatch::isNews(const std::string& port, const std::string& hint) {
  if (!reported_.contains(port) &&
      !operation_.reported->isNew(fmt::format("{} listens {}", manifest_.service, port)))
    return false;
  return std::exchange(reported_[port], hint) != hint;
}

}  // namespace cctl::ops
