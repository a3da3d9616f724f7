#include "cli/format/strict_status.h"

#include <algorithm>

#include "cli/exit_codes.h"
#include "ops/serving/serving.h"
#include "ops/serving/standing.h"
#include "ops/state/operator_state.h"

namespace cctl::cli {
namespace {

using HostReports = std::map<HostName, Result<ops::HostReport>>;

// By the registry: placed on a host that answered, and not stopped or drained by an operator.
std::set<InstanceId> expectedByRegistry(const HostReports& reports, const ops::WantedView& wanted) {
  std::set<InstanceId> expected;
  for (const auto& [service, desired] : wanted.desired)
    for (const auto& [index, host] : desired.placement) {
      const auto report = reports.find(HostName(host));
      const auto published = wanted.endpoints.find(service);
      const std::vector<Endpoint> none;
      const auto& endpoints =
          published != wanted.endpoints.end() ? published->second.endpoints : none;
      if (report != reports.end() && report->second &&
          ops::operatorStateOf(desired, endpoints, index) == ops::OperatorState::kInService)
        expected.insert({service, index});
    }
  return expected;
}

template <typename Matches>
std::set<InstanceId> reportedInstances(const HostReports& reports, Matches matches) {
  std::set<InstanceId> found;
  for (const auto& [host, report] : reports) {
    if (!report) continue;
    for (const protocol::InstanceStatus& status : report->instances)
      if (matches(status)) found.insert({ServiceName(status.service), status.index});
  }
  return found;
}

bool isDeployed(const ops::WantedView& wanted, const Target& target) {
  const auto desired = wanted.desired.find(target.service);
  return desired != wanted.desired.end() && !desired->second.placement.empty();
}

}  // namespace

StrictStatus strictStatus(const HostReports& reports, const ops::WantedView& wanted,
                          const std::optional<Target>& target) {
  using State = protocol::InstanceState;
  // Without the registry, each host still knows which instances it should run.
  const auto should_run = [](const protocol::InstanceStatus& status) {
    return status.current && (status.wanted || status.state == State::kFailed);
  };
  const std::set<InstanceId> expected =
      wanted.error ? reportedInstances(reports, should_run) : expectedByRegistry(reports, wanted);
  // Any generation on any host counts, so that a rollout or a migration raises no alarm.
  const std::set<InstanceId> ready =
      reportedInstances(reports, [](const protocol::InstanceStatus& status) {
        return ops::obstacleOf(&status) == ops::Obstacle::kNone;
      });

  StrictStatus verdict;
  for (const InstanceId& id : expected)
    if (!ready.contains(id) && (!target || target->covers(id))) verdict.not_ready.insert(id.text());
  if (target && !target->service.empty() && !wanted.error)
    for (const ServiceName& service : target->services())
      if (const Target one{service, target->index}; !isDeployed(wanted, one))
        verdict.not_ready.insert(one.text());

  const bool all_answered = std::all_of(reports.begin(), reports.end(),
                                        [](const auto& one) { return one.second.has_value(); });
  verdict.exit_code = !verdict.not_ready.empty() ? kExitFailed
                      : wanted.error             ? kExitNoQuorum
                      : all_answered             ? kExitOk
                                                 : kExitUnreachable;
  return verdict;
}

}  // namespace cctl::cli
