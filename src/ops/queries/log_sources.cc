#include "ops/queries/log_sources.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/queries/host_records.h"
#include "ops/queries/instance_past.h"

namespace cctl::ops {
namespace {

// Empty without a quorum.
Placement placedInstancesOf(Operation& operation, const Target& target) {
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kShim);
  Placement found;
  for (const ServiceName& service : target.services()) {
    const auto desired = readDesired(operation.registers, service);
    if (!desired) return {};
    for (const Placed& placed : placementOf(service, *desired))
      if (target.covers(placed.instance)) found.push_back(placed);
  }
  return found;
}

void addIfCovered(const LogQuery& query, const Placed& placed, Placement& found) {
  if ((!query.target || query.target->covers(placed.instance)) &&
      std::ranges::count(found, placed) == 0)
    found.push_back(placed);
}

// Those that the hosts have, whether or not they are placed there.
Result<Placement> reportedInstances(Operation& operation, const LogQuery& query,
                                    const std::vector<HostName>& hosts) {
  operation.fleet.begin(hosts, Need::kShim);
  Placement found;
  for (const auto& [host, report] : probeHosts(
           operation.fleet, hosts, query.target ? query.target->filter() : "", operation.cancel)) {
    if (!report && query.host) return fail(report.error());
    if (!report) continue;
    for (const protocol::InstanceStatus& status : report->instances)
      addIfCovered(query, {{ServiceName(status.service), status.index}, host}, found);
  }
  return found;
}

void addFormerLogs(Operation& operation, const LogQuery& query, const std::vector<HostName>& hosts,
                   LogSources& sources) {
  const auto replies = askRecords<protocol::LogListReply>(
      operation, hosts, requestForPastOf(query.target), sources.unsearched);
  for (const InstanceStay& stay : staysSince(query.since, query.target, replies))
    if (stay.has_log && !std::ranges::contains(sources.current, stay.where))
      (stay.can_mask || !query.is_masked ? sources.former : sources.unmaskable)
          .push_back(stay.where);
  for (const auto& [id, host] : sources.unmaskable)
    operation.events.warning(
        id.text(),
        fmt::format(
            "has earlier output on {}, whose secrets a master cannot mask; read it over SSH",
            host));
}

}  // namespace

Result<LogSources> findLogs(Operation& operation, const LogQuery& query) {
  const std::vector<HostName> hosts =
      query.host ? std::vector{*query.host} : allHosts(operation.inventory());
  LogSources sources;
  if (query.target && !query.host) sources.current = placedInstancesOf(operation, *query.target);
  if (sources.current.empty()) {
    CCTL_TRY(sources.current, reportedInstances(operation, query, hosts));
  }
  if (query.is_search || sources.current.empty()) addFormerLogs(operation, query, hosts, sources);
  if (!sources.current.empty() || !sources.former.empty() || !sources.unmaskable.empty())
    return sources;
  const std::string name = query.target ? query.target->text() : "";
  if (query.host)
    return fail(Code::kNotFound, "{}: this host has no instance{}{}", *query.host,
                name.empty() ? "" : " of ", name);
  return fail(
      Code::kNotFound, "{}: no instance of it is known on any host that answers{}", name,
      sources.unsearched.empty() ? "" : "; not searched: " + listHostErrors(sources.unsearched));
}

}  // namespace cctl::ops
