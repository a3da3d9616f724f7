#include "ops/serving/status_behind.h"

#include <algorithm>
#include <utility>

namespace cctl::ops {

bool isGenerationOf(const Endpoint& endpoint, const protocol::InstanceStatus& status) {
  const auto has_port = [&](const auto& port) {
    const auto found = status.ports.find(port.first);
    return found != status.ports.end() && found->second == port.second;
  };
  return status.index == endpoint.instance.index &&
         status.service == endpoint.instance.service.str() &&
         status.version == endpoint.version.str() && std::ranges::all_of(endpoint.ports, has_port);
}

const protocol::InstanceStatus* statusBehind(const Endpoint& endpoint,
                                             const std::vector<protocol::InstanceStatus>& report) {
  const auto rank = [](const protocol::InstanceStatus& status) {
    return std::pair(status.state == protocol::InstanceState::kReady, !status.isImpaired());
  };
  const protocol::InstanceStatus* found = nullptr;
  for (const protocol::InstanceStatus& status : report) {
    if (!isGenerationOf(endpoint, status)) continue;
    if (found == nullptr || rank(status) >= rank(*found)) found = &status;
  }
  return found;
}

}  // namespace cctl::ops
