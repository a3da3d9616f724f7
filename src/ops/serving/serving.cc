#include "ops/serving/serving.h"

#include <algorithm>

#include "ops/serving/status_behind.h"

namespace cctl::ops {
namespace {

// For the generation behind an endpoint. `status` is null if there is none.
Serving servingBehind(const Endpoint& endpoint, const protocol::InstanceStatus* status) {
  const Standing standing{.obstacle = obstacleOf(status),
                          .is_published = endpoint.state == EndpointState::kReady};
  if (!standing.hasClients()) return Serving::kOut;
  return standing.serves() ? Serving::kServing : Serving::kLapsed;
}

}  // namespace

bool isFailing(const protocol::InstanceStatus& status) {
  using protocol::InstanceState;
  // Restarts show a crash only while it starts, because a requested start resets their count.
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

bool Replica::isReady() const { return Standing{.obstacle = obstacleOf(status)}.isReady(); }

std::vector<Replica> replicasOf(const Snapshot& snapshot) {
  std::vector<Replica> replicas;
  for (const Endpoint& one : snapshot.published) {
    Replica& replica = replicas.emplace_back(Replica{&one});
    if (snapshot.lossOf({one.instance, one.host}) != nullptr) continue;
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
        return operatorStateOf(snapshot.desired, snapshot.published, one.first) ==
               OperatorState::kInService;
      }));
}

std::string whyNotServing(const Snapshot& snapshot, const Placed& placed) {
  const Standing standing = standingOf(snapshot, placed);
  const bool is_unasked = standing.isWanted() && snapshot.unasked.contains(placed.host);
  const std::string_view text = is_unasked ? "is withdrawn" : standingText(standing);
  return fmt::format("{} on {} {}", placed.instance, placed.host,
                     text.empty() ? "is about to stop" : text);
}

}  // namespace cctl::ops
