#include "ops/engine/transaction.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/core/name_push.h"
#include "ops/core/observe.h"
#include "ops/engine/reconcile.h"

namespace cctl::ops {
namespace {

// While the work withdraws others, an instance that has recovered may be all that clients have.
Result<bool> publishRecovered(Operation& operation) {
  CCTL_TRY(const auto all, readAllEndpoints(operation.registers));
  std::set<HostName> names;
  for (const auto& [service, endpoints] : all)
    for (const Endpoint& endpoint : endpoints.endpoints)
      if (endpoint.state == EndpointState::kUnhealthy &&
          operation.inventory().findHost(endpoint.host) != nullptr)
        names.insert(endpoint.host);
  if (names.empty()) return false;
  const std::vector<HostName> hosts(names.begin(), names.end());
  operation.fleet.begin(hosts, Need::kShim);
  CCTL_TRY(const auto snapshots, observeCluster(operation, connectedOf(operation.fleet, hosts)));
  bool has_written = false;
  for (const auto& [service, snapshot] : snapshots) {
    CCTL_TRY(const Reconciled done, reconcile(operation, snapshot, {{{Wrong::kHealth}}}));
    has_written |= !done.repaired.empty();
  }
  return has_written;
}

Result<ChangeEnd> prepareAndWork(Operation& operation, Change& change, const ChangeRequest& request,
                                 const Work& work) {
  const std::vector<HostName>& hosts = request.hosts;
  if (hosts.empty()) return work(change);
  // An instance that starts on a host looks up the services that it needs. The push also refuses a
  // restored registry, which any write of endpoints could hide.
  CCTL_CHECK(pushMissingNames(operation, hosts));
  bool has_written = false;
  for (const ServiceName& service : request.services) {
    CCTL_TRY(const bool recorded, recordAndPublish(operation, change.lease(service), hosts));
    has_written |= recorded;
  }
  CCTL_TRY(const bool published, publishRecovered(operation));
  if (has_written || published) CCTL_CHECK(pushMissingNames(operation, hosts));
  return work(change);
}

}  // namespace

Result<bool> recordAndPublish(Operation& operation, Lease& lease,
                              const std::vector<HostName>& hosts) {
  RepairPolicy policy{{{Wrong::kUnrecordedStop, Wrong::kUnrecordedStart, Wrong::kRunsStopped,
                        Wrong::kUnpublished}}};
  policy.hosts = hosts;
  CCTL_TRY(const Reconciled done, reconcileLocked(operation, lease, policy));
  const std::vector<std::string> lines = repairLines(done.repaired);
  if (std::ranges::any_of(done.repaired,
                          [](const auto& one) { return one.kind != Wrong::kUnpublished; }))
    addToHistory(operation, ServiceName(lease.service()),
                 newRecord(operation, "take-over", randomHex(8)),
                 {Ending::kDone, fmt::format("{}", fmt::join(lines, ", "))});
  for (const std::string& line : lines) operation.events.warning("", "taken over: " + line);
  return !done.repaired.empty();
}

Result<Changed> runTransaction(Operation& operation, const ChangeRequest& request,
                               const Work& work) {
  Changed changed{request.services};
  operation.reached("lock");
  CCTL_TRY(const auto change, Change::begin(operation, request));
  const Result<ChangeEnd> end = prepareAndWork(operation, *change, request, work);
  change->finish(end ? *end : ChangeEnd::of(end.error()));
  if (!end) return fail(end.error());
  for (const ServiceName& service : request.services)
    if (change->leftBehind(service)) changed.taken_over.insert(service);
  return changed;
}

}  // namespace cctl::ops
