#include "ops/core/probe.h"

#include <algorithm>

namespace cctl::ops {
namespace {

// Before a start the files of its release are hashed, on a slow disk perhaps.
constexpr Millis kFileCheck{60'000};

}  // namespace

Endpoint readyEndpoint(const InstanceId& id, const HostConnection& host, const Version& version,
                       const std::map<std::string, int>& ports) {
  return readyEndpoint({id, host.name}, host.published_address, version, ports);
}

Endpoint readyEndpoint(const HostConnection& host, const protocol::InstanceStatus& status) {
  return readyEndpoint({ServiceName(status.service), status.index}, host, Version(status.version),
                       status.ports);
}

Result<HostReport> probeHostStatus(HostConnection& host, const std::string& service,
                                   const CancelToken* cancel) {
  HostReport report;
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    CCTL_TRY(auto status, protocol::decodeReply<protocol::InstanceStatus>(frame.payload));
    report.instances.push_back(std::move(status));
    return {};
  };
  CCTL_TRY(report.status,
           host.shim->call<protocol::HostStatus>(protocol::StatusRequest{service},
                                                 Deadline::in(kRequestTimeout), cancel, on_item));
  return report;
}

Result<protocol::GenerationSpec> generationOn(Operation& operation, const Placed& where,
                                              int generation) {
  CCTL_TRY(const HostConnection* host, operation.fleet.await(where.host));
  return host->shim->call<protocol::GenerationSpec>(
      protocol::GenerationRequest{operation.ref(where.instance), generation},
      Deadline::in(kRequestTimeout));
}

Result<Deadline> deadlineFor(HostConnection& host, const protocol::InstanceRef& ref,
                             int generation) {
  std::vector<int> generations = {generation};
  if (generation == 0) {
    CCTL_TRY(const HostReport report, probeHostStatus(host, ref.service, nullptr));
    for (const protocol::InstanceStatus& one : report.instances)
      if (one.index == ref.index) generations.push_back(one.generation);
  }
  Millis longest{0};
  for (const int one : generations) {
    const auto spec = host.shim->call<protocol::GenerationSpec>(
        protocol::GenerationRequest{ref, one}, Deadline::in(kRequestTimeout));
    if (!spec && spec.error().code == Code::kUnreachable) return fail(spec.error());
    // What ran before is stopped first, and what does not become ready is stopped again.
    if (spec) longest = std::max(longest, spec->start_timeout + 2 * spec->stop_grace);
  }
  return Deadline::in(longest + kFileCheck + kRequestTimeout);
}

std::map<HostName, Result<HostReport>> probeHosts(HostPool& fleet, const std::set<HostName>& hosts,
                                                  const std::string& service,
                                                  const CancelToken* cancel) {
  const std::vector<HostName> names(hosts.begin(), hosts.end());
  auto results = forEachOf<HostReport>(fleet, names, [&](const HostName& name) {
    return atHost<HostReport>(
        fleet, name, [&](HostConnection& host) { return probeHostStatus(host, service, cancel); });
  });
  std::map<HostName, Result<HostReport>> reports;
  for (size_t i = 0; i < names.size(); ++i) reports.emplace(names[i], std::move(results[i]));
  return reports;
}

std::map<HostName, Result<HostReport>> probeAll(Operation& operation,
                                                const std::vector<HostConnection*>& hosts,
                                                const std::string& service) {
  std::set<HostName> names;
  for (const HostConnection* host : hosts) names.insert(host->name);
  return probeHosts(operation.fleet, names, service, operation.cancel);
}

Statuses statusesOf(Operation& operation, const std::vector<HostConnection*>& hosts) {
  Statuses statuses;
  for (auto& [host, report] : probeAll(operation, hosts, ""))
    if (report) statuses.emplace(host, std::move(report->instances));
  return statuses;
}

std::vector<protocol::InstanceStatus> ofService(const std::vector<protocol::InstanceStatus>& all,
                                                const ServiceName& service) {
  std::vector<protocol::InstanceStatus> ours;
  std::copy_if(all.begin(), all.end(), std::back_inserter(ours),
               [&](const auto& status) { return status.service == service.str(); });
  return ours;
}

Result<std::vector<ObservedInstance>> observe(
    Operation& operation, const std::vector<HostConnection*>& hosts, const Inventory& inventory,
    const Manifest& manifest, const Version& version, const std::string& release_digest,
    const EndpointsByService& endpoints, const RenderContext* context) {
  const auto reports = probeAll(operation, hosts, manifest.service.str());
  const auto observeOn = [&](const HostConnection* host) -> Result<std::vector<ObservedInstance>> {
    const Result<HostReport>& report = reports.at(host->name);
    if (!report) return fail(report.error());
    std::vector<ObservedInstance> found;
    for (const protocol::InstanceStatus& status : report->instances) {
      ObservedInstance& observed = found.emplace_back(observedFrom(host->name, status));
      if (!observed.current) continue;
      const protocol::InstanceRef ref{status.service, status.index};
      CCTL_TRY(const auto spec, host->shim->call<protocol::GenerationSpec>(
                                    protocol::GenerationRequest{ref, status.generation},
                                    Deadline::in(kRequestTimeout)));
      CCTL_TRY(observed.difference, compareWithToday(*host,
                                                     {&inventory,
                                                      &manifest,
                                                      observed.id,
                                                      version,
                                                      release_digest,
                                                      0,
                                                      {},
                                                      &endpoints,
                                                      "",
                                                      context},
                                                     spec));
      observed.up_to_date = observed.difference.empty();
      observed.sockets = spec.sockets;
      observed.user = spec.user;
    }
    return found;
  };
  std::vector<ObservedInstance> all;
  for (auto& found : forEachOf<std::vector<ObservedInstance>>(operation.fleet, hosts, observeOn)) {
    if (!found) return fail(found.error());
    std::move(found->begin(), found->end(), std::back_inserter(all));
  }
  return all;
}

}  // namespace cctl::ops
