#include "ops/serving/serving.h"

#include <algorithm>

#include "ops/serving/status_behind.h"

namespace cctl::ops {
namespace {

// For the generation behind an endpoint. `status` is null if there is none.
Serving servingBehind(const Endpoint& endpoint, const protocol::InstanceStatus* status) {
  if (endpoint.state != EndpointState::kReady || status == nullptr ||
      status->state != protocol::InstanceState::kReady)
    return Serving::kOut;
  return status->hasLapsed() ? Serving::kLapsed : Serving::kServing;
}

const char* troubleOfReplica(const Snapshot& snapshot, const Placed& placed) {
  if (snapshot.desired.held.contains(placed.instance.index)) return "is stopped";
  if (isDrained(snapshot.published, placed.instance.index)) return "is drained";
  if (!snapshot.hosts.contains(placed.host)) return "is unreachable or withdrawn";
  const protocol::InstanceStatus* status = snapshot.current(placed.host, placed.instance.index);
  if (status == nullptr) return "does not run";
  if (status->state != protocol::InstanceState::kReady) return "is not ready";
  return status->hasLapsed() ? "fails its readiness check" : "is withdrawn";
}

const Endpoint* findEndpoint(const std::vector<Endpoint>& published, int index) {
  const auto found = std::ranges::lower_bound(
      published, index, {}, [](const Endpoint& one) { return one.instance.index; });
  return found != published.end() && found->instance.index == index ? &*found : nullptr;
}

}  // namespace

bool isFailing(const protocol::InstanceStatus& status) {
  using protocol::InstanceState;
  // A requested start resets the count of restarts.
  return status.state == InstanceState::kBackoff || status.state == InstanceState::kFailed ||
         status.state == InstanceState::kUnhealthy || status.is_late ||
         (status.state == InstanceState::kStarting && status.restarts > 0);
}

Serving servingOf(const Endpoint* endpoint, const std::vector<protocol::InstanceStatus>* report) {
  if (endpoint == nullptr || endpoint->state != EndpointState::kReady) return Serving::kOut;
  return report == nullptr ? Serving::kUnknown
                           : servingBehind(*endpoint, statusBehind(*endpoint, *report));
}

bool serves(const protocol::InstanceStatus& status, std::string_view host,
            const std::vector<Endpoint>& published) {
  const Endpoint* endpoint = findEndpoint(published, status.index);
  return endpoint != nullptr && endpoint->host.str() == host && isGenerationOf(*endpoint, status) &&
         servingBehind(*endpoint, &status) == Serving::kServing;
}

bool isDrained(const std::vector<Endpoint>& published, int index) {
  const Endpoint* endpoint = findEndpoint(published, index);
  return endpoint != nullptr && endpoint->state == EndpointState::kDraining;
}

bool Replica::isReady() const {
  return status != nullptr && status->state == protocol::InstanceState::kReady;
}

std::vector<Replica> replicasOf(const Snapshot& snapshot) {
  std::vector<Replica> replicas;
  for (const Endpoint& one : snapshot.published) {
    Replica& replica = replicas.emplace_back(Replica{&one});
    if (snapshot.lost.contains(one.host)) continue;
    const auto host = snapshot.hosts.find(one.host);
    const auto* report = host != snapshot.hosts.end() ? &host->second.instances : nullptr;
    replica.serving = servingOf(&one, report);
    if (report != nullptr) replica.status = statusBehind(one, *report);
  }
  return replicas;
}

std::set<InstanceId> findServing(const Snapshot& snapshot, Serving least) {
  std::set<InstanceId> serving;
  for (const Replica& one : replicasOf(snapshot))
    if (one.serving <= least) serving.insert(one.id());
  return serving;
}

size_t countServing(const Snapshot& snapshot, const std::vector<InstanceId>& except,
                    Serving least) {
  std::set<InstanceId> serving = findServing(snapshot, least);
  for (const InstanceId& id : except) serving.erase(id);
  return serving.size();
}

size_t countWanted(const Snapshot& snapshot) {
  return static_cast<size_t>(
      std::ranges::count_if(snapshot.desired.placement, [&](const auto& one) {
        return !snapshot.desired.held.contains(one.first) &&
               !isDrained(snapshot.published, one.first);
      }));
}

std::string whyNotServing(const Snapshot& snapshot, const Placed& placed) {
  return fmt::format("{} on {} {}", placed.instance, placed.host,
                     troubleOfReplica(snapshot, placed));
}

}  // namespace cctl::ops
