#include "ops/queries/condition.h"

#include <set>

#include "ops/core/probe.h"
#include "ops/queries/network_condition.h"
#include "ops/state/records.h"
#include "transport/fan_out.h"

namespace cctl::ops {
namespace {

// Of one look; the playbook's own patience is in the caller.
constexpr Millis kCommandPatience{60'000};

// ---- instances -------------------------------------------------------------------------------

bool isAskedFor(const PlayCondition& condition, const InstanceId& id) {
  return condition.targets.empty() ||
         std::any_of(condition.targets.begin(), condition.targets.end(),
                     [&](const Target& target) { return target.covers(id); });
}

using ProbedHosts = std::map<HostName, HostReport>;

Result<ProbedHosts> probeHosts(Operation& operation, const std::vector<HostName>& hosts) {
  HostErrors errors;
  const auto connections = connectedOf(operation.fleet, hosts, errors);
  auto reports = probeAll(operation, connections, "");
  ProbedHosts statuses;
  for (auto& [host, report] : reports) {
    if (report)
      statuses.emplace(host, std::move(*report));
    else
      errors.emplace(host, report.error());
  }
  if (!errors.empty()) return fail(describeHostErrors(errors));
  return statuses;
}

std::string whatRuns(const PlayCondition& condition, const ProbedHosts& statuses) {
  for (const auto& [host, report] : statuses)
    for (const protocol::InstanceStatus& status : report.instances) {
      const InstanceId id{ServiceName(status.service), status.index};
      using S = protocol::InstanceState;  // in backoff it has no process, for a moment
      const bool runs = status.state != S::kStopped && status.state != S::kFailed;
      if (runs && isAskedFor(condition, id))
        return fmt::format("{} on {} is {}", id, host, protocol::stateName(status.state));
    }
  return {};
}

// One instance that should be in the state; empty when it is.
std::string instanceProblem(const PlayCondition& condition, const InstanceId& id,
                            const HostName& host, const HostReport& report) {
  std::string found = "is not there";
  for (const protocol::InstanceStatus& status : report.instances) {
    if (status.service != id.service.str() || status.index != id.index || !status.current) continue;
    const std::string state = protocol::stateName(status.state);
    const bool version = condition.version.empty() || status.version == condition.version;
    if (state == condition.state && version) return {};
    found = version ? "is " + state : fmt::format("is {} {}", state, status.version);
  }
  return fmt::format("{} on {} {}", id, host, found);
}

using AllDesired = std::map<ServiceName, Desired>;

// Of the services that it is about.
Result<AllDesired> desiredFor(Operation& operation, const PlayCondition& condition) {
  AllDesired all;
  for (const auto& [service, manifest] : operation.inventory().services) {
    const bool named = std::any_of(condition.targets.begin(), condition.targets.end(),
                                   [name = service](const Target& t) { return t.service == name; });
    if (!named && !condition.targets.empty()) continue;
    CCTL_TRY(all[service], readDesired(operation.registers, service));
  }
  return all;
}

// Where the registry says that they belong: no other host need be reached.
std::vector<HostName> placesOf(Operation& operation, const PlayCondition& condition,
                               const AllDesired& all) {
  std::set<HostName> hosts;
  for (const auto& [service, desired] : all)
    for (const auto& [index, host] : desired.placement)
      if (isAskedFor(condition, {service, index}) &&
          operation.inventory().findHost(HostName(host)) != nullptr)
        hosts.insert(HostName(host));
  return {hosts.begin(), hosts.end()};
}

// Those that a person stopped are not waited for, unless for their being stopped.
std::string placedProblem(const PlayCondition& condition, const AllDesired& all,
                          const ProbedHosts& statuses) {
  for (const auto& [service, desired] : all) {
    size_t seen = 0;
    for (const auto& [index, host] : desired.placement) {
      const InstanceId id{service, index};
      const auto report = statuses.find(HostName(host));
      if (report == statuses.end() || !isAskedFor(condition, id)) continue;
      ++seen;
      if (desired.held.count(index) != 0 && condition.state != "stopped") continue;
      std::string problem = instanceProblem(condition, id, report->first, report->second);
      if (!problem.empty()) return problem;
    }
    if (!condition.targets.empty() && seen == 0)
      return fmt::format("no instance of {} belongs there", service);
  }
  return {};
}

Result<std::string> instancesProblem(Operation& operation, const PlayCondition& condition) {
  const std::vector<HostName> named =
      condition.hosts.empty() ? allHosts(operation.inventory()) : condition.hosts;
  operation.fleet.begin({operation.inventory().registry_hosts.front()}, Need::kShim);
  operation.fleet.begin(named, Need::kShim);
  if (condition.state == "none") {
    CCTL_TRY(const ProbedHosts statuses, probeHosts(operation, named));
    return whatRuns(condition, statuses);
  }
  CCTL_TRY(const AllDesired all, desiredFor(operation, condition));
  CCTL_TRY(const ProbedHosts statuses,
           probeHosts(operation, condition.hosts.empty() ? placesOf(operation, condition, all)
                                                         : condition.hosts));
  return placedProblem(condition, all, statuses);
}

// ---- commands --------------------------------------------------------------------------------

Result<std::string> commandProblem(Operation& operation, const PlayCondition& condition) {
  operation.fleet.begin(condition.hosts, Need::kSession);
  HostErrors errors;
  const auto hosts = connectedOf(operation.fleet, condition.hosts, errors);
  if (!errors.empty()) return fail(describeHostErrors(errors));
  ssh::FanOutOptions options;
  options.forks = operation.fleet.forks();
  options.cancel = operation.cancel;
  const auto results = ssh::forEachHost<ssh::ExecResult>(hosts.size(), options, [&](size_t i) {
    ssh::ExecRequest request;
    request.command = condition.command;
    return hosts[i]->link->exec(request, Deadline::in(kCommandPatience), operation.cancel);
  });
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!results[i]) return fail(results[i].error().context(hosts[i]->name.str()));
    if (results[i]->exit_status != 0)
      return fmt::format("exit status {} on {}", results[i]->exit_status, hosts[i]->name);
  }
  return std::string();
}

}  // namespace

Result<std::string> conditionProblem(Operation& operation, const PlayCondition& condition) {
  switch (condition.kind) {
    case PlayCondition::Kind::kInstances:
      return instancesProblem(operation, condition);
    case PlayCondition::Kind::kTcp:
    case PlayCondition::Kind::kHttp:
      return networkProblem(operation, condition);
    case PlayCondition::Kind::kCommand:
      return commandProblem(operation, condition);
  }
  return std::string();
}

}  // namespace cctl::ops
