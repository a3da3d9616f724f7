#include "ops/effects/restored_registry.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "ops/core/probe.h"
#include "ops/effects/effects.h"
#include "ops/plan/desired_edits.h"
#include "ops/state/records.h"
#include "protocol/names.h"
#include "registry/membership.h"

namespace cctl::ops {
namespace {

using RevisionsByHost = HostsAhead::mapped_type;

Result<std::vector<Endpoint>> readNewestEndpoints(Operation& operation, const ServiceName& service,
                                                  const RevisionsByHost& hosts) {
  const HostName& newest =
      std::ranges::max_element(hosts, {}, &RevisionsByHost::value_type::second)->first;
  CCTL_TRY(const auto reply,
           askHost<protocol::NamesReply>(operation.fleet, newest,
                                         protocol::NamesRequest{service.str()}, operation.cancel));
  std::vector<Endpoint> endpoints;
  for (const protocol::NamedService& one : reply.services) {
    CCTL_TRY(const Json list, parseJson(one.endpoints.text));
    for (const Json& entry : list) {
      CCTL_TRY(Endpoint endpoint, parseEndpoint(entry));
      endpoints.push_back(std::move(endpoint));
    }
  }
  return endpoints;
}

// The versions and specs of the published instances. A restored host no longer has the generation
// that was published, so only the hosts that are ahead count.
Result<std::set<std::pair<std::string, std::string>>> readPublishedSpecs(
    Operation& operation, const ServiceName& service, const std::vector<Endpoint>& endpoints,
    const RevisionsByHost& hosts) {
  std::set<std::pair<std::string, std::string>> specs;
  for (const Endpoint& endpoint : endpoints) {
    if (!hosts.contains(endpoint.host)) continue;
    CCTL_TRY(const HostReport report,
             reportOf(operation.fleet, endpoint.host, service.str(), operation.cancel));
    for (const protocol::InstanceStatus& one : report.instances)
      if (one.current && one.index == endpoint.instance.index &&
          one.version == endpoint.version.str())
        specs.emplace(one.version, one.spec_digest);
  }
  return specs;
}

Result<void> recordLostDeploy(Operation& operation, const ServiceName& service,
                              const RevisionsByHost& hosts) {
  CCTL_TRY(const Desired known, readDesired(operation.registers, service));
  CCTL_TRY(const auto endpoints, readNewestEndpoints(operation, service, hosts));
  CCTL_TRY(const auto specs, readPublishedSpecs(operation, service, endpoints, hosts));
  std::set<std::string> versions;
  for (const Endpoint& one : endpoints) versions.insert(one.version.str());
  if (versions.size() != 1 || specs.size() != 1 || known.spec_digest.empty()) {
    versions.erase(known.version);
    for (const std::string& version : versions)
      operation.events.warning(
          service.str(),
          fmt::format("the registry has lost a deploy of {1}, and the hosts do not show that it "
                      "was complete; to keep that version, run 'clusterctl deploy {0} {1}'",
                      operation.inventory().applicationOf(service), version));
    return {};
  }
  const GoodSpec lost{specs.begin()->first, specs.begin()->second, SystemClock().wall()};
  if (lost.spec == known.spec_digest && lost.version == known.version) return {};
  CCTL_CHECK(recordEdit(operation, service, adoptLostDeploy(lost)));
  operation.events.step(
      service.str(),
      fmt::format("the lost deploy of {} is recorded again, as the hosts run it", lost.version));
  return {};
}

}  // namespace

Result<HostsAhead> findHostsAhead(Operation& operation, const std::vector<HostName>& hosts) {
  operation.fleet.begin(hosts, Need::kShim);
  const auto replies =
      forEachOf<protocol::NamesReply>(operation.fleet, hosts, [&](const HostName& host) {
        return askHost<protocol::NamesReply>(
            operation.fleet, host, protocol::NamesRequest{.revisions = true}, operation.cancel);
      });
  // After the hosts, so that a concurrent change cannot put one of them ahead.
  CCTL_TRY(const auto stored, readAllEndpoints(operation.registers));
  uint64_t incarnation = 0;
  for (const auto& [service, endpoints] : stored)
    incarnation = std::max(incarnation, registry::incarnationOf(endpoints.revision));
  HostsAhead ahead;
  for (size_t i = 0; i < hosts.size() && !stored.empty(); ++i) {
    if (!replies[i]) continue;
    for (const protocol::NamedService& one : replies[i]->services) {
      const auto known = stored.find(ServiceName(one.service));
      if (one.revision > (known != stored.end() ? known->second.revision : 0) &&
          registry::incarnationOf(one.revision) >= incarnation)
        ahead[ServiceName(one.service)][hosts[i]] = one.revision;
    }
  }
  return ahead;
}

Result<void> recordLostDeploys(Operation& operation, const HostsAhead& ahead) {
  for (const auto& [service, hosts] : ahead)
    CCTL_CHECK(recordLostDeploy(operation, service, hosts));
  return {};
}

}  // namespace cctl::ops
