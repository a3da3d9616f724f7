#include "ops/serving/standing.h"

#include "ops/serving/status_behind.h"

namespace cctl::ops {

Obstacle obstacleOf(const protocol::InstanceStatus* status) {
  if (status == nullptr) return Obstacle::kNoProcess;
  if (status->state != protocol::InstanceState::kReady) return Obstacle::kNotReady;
  return status->hasLapsed() ? Obstacle::kLapsed : Obstacle::kNone;
}

Standing standingOf(const Snapshot& snapshot, const Placed& placed) {
  const int index = placed.instance.index;
  const Endpoint* endpoint = findEndpoint(snapshot.published, index);
  Standing standing{
      .operator_state = operatorStateOf(snapshot.desired, snapshot.published, index),
      .is_published = endpoint != nullptr && endpoint->state == EndpointState::kReady};
  const HostName& host = standing.is_published ? endpoint->host : placed.host;
  const auto report = snapshot.hosts.find(host);
  const bool is_lost = snapshot.lossOf({placed.instance, host}) != nullptr;
  if (is_lost || report == snapshot.hosts.end()) {
    standing.obstacle = is_lost ? Obstacle::kHostLost : Obstacle::kHostSilent;
    return standing;
  }
  if (standing.is_published) standing.status = statusBehind(*endpoint, report->second.instances);
  standing.obstacle = obstacleOf(standing.status);
  if (standing.status != nullptr) return standing;
  // A generation that is ready on other ports than the published ones gets no clients.
  standing.status = findGeneration(report->second.instances, index);
  standing.obstacle = obstacleOf(standing.status);
  standing.is_published = false;
  return standing;
}

std::string_view standingText(const Standing& standing) {
  if (!standing.isWanted()) return standing.isStopped() ? "is stopped" : "is drained";
  switch (standing.obstacle) {
    case Obstacle::kNone:
      return standing.is_published ? "" : "is withdrawn";
    case Obstacle::kLapsed:
      return "fails its readiness check";
    case Obstacle::kNotReady:
      return "is not ready";
    case Obstacle::kNoProcess:
      return "does not run";
    case Obstacle::kHostSilent:
    case Obstacle::kHostLost:
      break;
  }
  return "is unreachable";
}

}  // namespace cctl::ops
