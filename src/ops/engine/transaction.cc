#include "ops/engine/transaction.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/core/name_push.h"
#include "ops/core/observe.h"
#include "ops/engine/reconcile.h"

namespace cctl::ops {
namespace {

// So that the work does not undo what an operator did without a quorum. The work itself decides
// what starts and what is removed. Returns whether anything was repaired.
Result<bool> recordAndPublish(Operation& operation, Lease& lease,
                              const std::vector<HostName>& hosts) {
  RepairPolicy policy{{{Wrong::kUnrecordedStop, Wrong::kUnrecordedStart, Wrong::kRunsStopped,
                        Wrong::kUnpublished}}};
  policy.hosts = hosts;
  CCTL_TRY(const Reconciled done, reconcileLocked(operation, lease, policy));
  const std::vector<std::string> lines = repairLines(done.repaired);
  if (std::any_of(done.repaired.begin(), done.repaired.end(),
                  [](const auto& one) { return one.kind != Wrong::kUnpublished; }))
    addToHistory(operation, ServiceName(lease.service()),
                 newRecord(operation, "take-over", randomHex(8)),
                 {Ending::kDone, fmt::format("{}", fmt::join(lines, ", "))});
  for (const std::string& line : lines) operation.events.warning("", "taken over: " + line);
  return !done.repaired.empty();
}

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
  HostErrors unreachable;
  CCTL_TRY(const auto snapshots,
           observeCluster(operation, connectedOf(operation.fleet, hosts, unreachable)));
  for (const auto& [service, snapshot] : snapshots)
    CCTL_CHECK(reconcile(operation, snapshot, {{{Wrong::kHealth}}}));
  return true;
}

Result<ChangeEnd> prepareAndWork(Operation& operation, Change& change, const ChangeRequest& request,
                                 const Work& work) {
  std::vector<HostName> hosts;
  hosts.reserve(request.hosts.size());
  for (const HostConnection* host : request.hosts) hosts.push_back(host->name);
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

Result<Changed> runTransaction(Operation& operation, const ChangeRequest& request,
                               const Work& work) {
  Changed changed{request.services, {}, operation.runtime().wall()};
  CCTL_TRY(const auto change, Change::begin(operation, request));
  const Result<ChangeEnd> end = prepareAndWork(operation, *change, request, work);
  change->finish(end ? *end : ChangeEnd::of(end.error()));
  if (!end) return fail(end.error());
  for (const ServiceName& service : request.services)
    if (change->leftBehind(service)) changed.taken_over.insert(service);
  return changed;
}

}  // namespace cctl::ops
