#include "serve/core/service_outages.h"

#include <algorithm>
#include <utility>

#include "base/clock.h"

namespace cctl::serve {
namespace {

constexpr Millis kShortestServiceOutage{3'000};

// An instance on a silent host may still serve, until the host is known to be down.
bool isKnownToBeDown(const ClusterSnapshot& cluster, const ServiceSummary& service) {
  return service.shouldServe() && service.serving == 0 &&
         std::ranges::none_of(service.instances, [&](const InstanceRow& row) {
           return row.condition == Condition::kUnknown && !service.isTakenOut(row.index) &&
                  cluster.stateOf(row.host).value_or(HostState::kDown) != HostState::kDown;
         });
}

}  // namespace

std::vector<ClusterEvent> ServiceOutages::follow(const ClusterSummary& summary, WallTime now) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  std::erase_if(known_, [&](const auto& one) { return !cluster.services.contains(one.first); });
  std::vector<ClusterEvent> events;
  for (const auto& [name, service] : summary.services) {
    if (service.view == nullptr) continue;
    Known& known = known_[name];
    std::optional<ClusterEvent> event;
    if (service.serving > 0) {
      const bool is_stable = std::ranges::any_of(service.instances, [now](const InstanceRow& row) {
        return row.serves && !row.keepsCrashing(now);
      });
      event = followUp(known, is_stable, now);
    } else if (isKnownToBeDown(cluster, service)) {
      event = followDown(known, now);
    } else if (!known.is_reported) {
      known.down_since.reset();
    }
    if (!event) continue;
    event->service = name.str();
    events.push_back(std::move(*event));
  }
  return events;
}

std::optional<ClusterEvent> ServiceOutages::followDown(Known& known, WallTime now) {
  known.up_since.reset();
  const WallTime since = known.down_since.value_or(now);
  known.down_since = since;
  if (now - since < kShortestServiceOutage || std::exchange(known.is_reported, true))
    return std::nullopt;
  return ClusterEvent{.at = since,
                      .kind = "service-down",
                      .host = "",
                      .service = "",
                      .text = "no instance serves",
                      .may_be_known = !known.has_served};
}

std::optional<ClusterEvent> ServiceOutages::followUp(Known& known, bool is_stable, WallTime now) {
  const WallTime since = known.up_since.value_or(now);
  known.up_since = since;
  if (known.is_reported && !is_stable) return std::nullopt;
  const Known before = std::exchange(known, {.has_served = true});
  if (!before.is_reported) return std::nullopt;
  return ClusterEvent{
      .at = since,
      .kind = "service-up",
      .host = "",
      .service = "",
      .text = "serves again after " + humanDuration(since - before.down_since.value_or(since))};
}

}  // namespace cctl::serve
