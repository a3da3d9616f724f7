// What runs, as the shims of the hosts say now.
#pragma once

#include "model/plan/plan.h"
#include "ops/core/operation.h"
#include "ops/core/render.h"
#include "ops/plan/snapshot.h"

namespace cctl::ops {

struct HostReport {
  protocol::HostStatus status;
  std::vector<protocol::InstanceStatus> instances;
};

// ask(host), and once more when its shim was killed, or gave way to a newer one, while it was
// asked.
template <typename T, typename Ask>
[[nodiscard]] Result<T> atHost(HostPool& fleet, const HostName& name, const Ask& ask) {
  CCTL_TRY(HostConnection * host, fleet.await(name));
  Result<T> answer = ask(*host);
  if (answer || answer.error().code != Code::kUnreachable || !host->shim->failure()) return answer;
  CCTL_TRY(HostConnection * again, fleet.await(name));
  return again == host ? answer : ask(*again);
}

// Every instance that the shim knows; of one service, or of all when `service` is empty.
[[nodiscard]] Result<HostReport> probeHostStatus(HostConnection& host, const std::string& service,
                                                 const CancelToken* cancel);

// The same of many hosts at once.
std::map<HostName, Result<HostReport>> probeAll(Operation& operation,
                                                const std::vector<HostConnection*>& hosts,
                                                const std::string& service);

// What each host says of its instances, of those that answer.
using Statuses = std::map<HostName, std::vector<protocol::InstanceStatus>>;
Statuses statusesOf(Operation& operation, const std::vector<HostConnection*>& hosts);
std::vector<protocol::InstanceStatus> ofService(const std::vector<protocol::InstanceStatus>& all,
                                                const ServiceName& service);

// Until when an order to start or stop this generation (0: all that there are) is to be answered:
// the time-outs of what runs there are known to its shim, and may differ from today's manifest.
[[nodiscard]] Result<Deadline> deadlineFor(HostConnection& host, const protocol::InstanceRef& ref,
                                           int generation);

// Generation 0 is the current one.
[[nodiscard]] Result<protocol::GenerationSpec> generationOn(Operation& operation,
                                                            const Placed& where, int generation);

// The entry of an instance that is ready there.
Endpoint readyEndpoint(const InstanceId& id, const HostConnection& host, const Version& version,
                       const std::map<std::string, int>& ports);
Endpoint readyEndpoint(const HostConnection& host, const protocol::InstanceStatus& status);

// For planning: each generation, and whether it is what would be rendered from `inventory` today.
[[nodiscard]] Result<std::vector<ObservedInstance>> observe(
    Operation& operation, const std::vector<HostConnection*>& hosts, const Inventory& inventory,
    const Manifest& manifest, const Version& version, const std::string& release_digest,
    const EndpointsByService& endpoints, const RenderContext* context = nullptr);

// Asks each host once, however many instances it has.
std::map<HostName, Result<HostReport>> probeHosts(HostPool& fleet, const std::set<HostName>& hosts,
                                                  const std::string& service,
                                                  const CancelToken* cancel);

}  // namespace cctl::ops
