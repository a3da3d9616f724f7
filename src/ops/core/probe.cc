#include "ops/core/probe.h"

#include <algorithm>

namespace cctl::ops {

Result<HostReport> probeHostStatus(HostConnection& host, const std::string& service,
                                   const CancelToken* cancel) {
  HostReport report;
  report.address = host.published_address;
  report.shim_version = host.hello.version;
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

Result<HostReport> reportOf(HostPool& fleet, const HostName& name, const std::string& service,
                            const CancelToken* cancel) {
  return atHost<HostReport>(
      fleet, name, [&](HostConnection& host) { return probeHostStatus(host, service, cancel); });
}

Result<protocol::GenerationSpec> generationOn(Operation& operation, const Placed& where,
                                              int generation) {
  if (const HostAnswers* known = operation.answers;
      known != nullptr && known->generations.contains({where, generation}))
    return known->generations.at({where, generation});
  const protocol::GenerationRequest request{operation.ref(where.instance), generation};
  return askHost<protocol::GenerationSpec>(operation.fleet, where.host, request);
}

std::map<HostName, Result<HostReport>> probeHosts(HostPool& fleet,
                                                  const std::vector<HostName>& hosts,
                                                  const std::string& service,
                                                  const CancelToken* cancel) {
  auto results = forEachOf<HostReport>(
      fleet, hosts, [&](const HostName& name) { return reportOf(fleet, name, service, cancel); });
  std::map<HostName, Result<HostReport>> reports;
  for (size_t i = 0; i < hosts.size(); ++i) reports.emplace(hosts[i], std::move(results[i]));
  return reports;
}

std::map<HostName, Result<HostReport>> probeAll(Operation& operation,
                                                const std::vector<HostConnection*>& hosts,
                                                const std::string& service) {
  const HostAnswers* known = operation.answers;
  const bool is_covered =
      known != nullptr && !service.empty() && (known->service.empty() || known->service == service);
  std::map<HostName, Result<HostReport>> reports;
  std::vector<HostName> others;
  for (const HostConnection* host : hosts) {
    if (is_covered && known->reports.contains(host->name))
      reports.emplace(
          host->name, known->reports.at(host->name).transform([&](const HostReport& all) {
            return HostReport{all.status, ofService(all.instances, ServiceName(service)),
                              all.address};
          }));
    else
      others.push_back(host->name);
  }
  reports.merge(probeHosts(operation.fleet, others, service, operation.cancel));
  return reports;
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

std::optional<Millis> readyFor(HostPool& fleet, const Placed& where, int generation) {
  const auto report = reportOf(fleet, where.host, where.instance.service.str(), nullptr);
  const auto* status =
      report ? findGeneration(report->instances, where.instance.index, generation) : nullptr;
  if (status == nullptr || status->state != protocol::InstanceState::kReady) return std::nullopt;
  return std::max(Millis(0), report->status.now - status->since);  // its clock may have been set
}

Result<void> compareWithToday(Operation& operation, const RunSetting& setting,
                              const EndpointsByService& endpoints,
                              std::vector<ObservedInstance>& generations) {
  auto compared = forEachOf<ObservedInstance>(
      operation.fleet, generations, [&](ObservedInstance one) -> Result<ObservedInstance> {
        if (!one.current) return one;
        CCTL_TRY(const auto spec, generationOn(operation, {one.id, one.host}, one.generation));
        CCTL_TRY(const HostConnection* host, operation.fleet.await(one.host));
        CCTL_TRY(one.difference,
                 compareWithToday(*host, setting.inputFor(one.id, endpoints), spec));
        one.up_to_date = one.difference.empty();
        one.sockets = spec.sockets;
        one.user = spec.user;
        return one;
      });
  for (size_t i = 0; i < compared.size(); ++i) {
    CCTL_TRY(generations[i], std::move(compared[i]));
  }
  return {};
}

}  // namespace cctl::ops
