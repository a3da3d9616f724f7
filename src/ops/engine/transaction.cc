#include "ops/engine/transaction.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/checkout/checkout.h"
#include "ops/core/new_record.h"
#include "ops/core/observe.h"
#include "ops/core/recent_reads.h"
#include "ops/effects/name_push.h"
#include "ops/engine/reconcile.h"
#include "ops/state/read_sets.h"

namespace cctl::ops {
namespace {

// While the work withdraws others, an instance that has recovered may be all that clients have.
Result<bool> publishRecovered(Operation& operation, Change& change) {
  CCTL_TRY(const auto all, readAllEndpoints(change.observer().registers));
  std::set<HostName> names;
  for (const auto& [service, endpoints] : all)
    for (const Endpoint& endpoint : endpoints.endpoints)
      if (endpoint.state == EndpointState::kUnhealthy &&
          operation.inventory().findHost(endpoint.host) != nullptr)
        names.insert(endpoint.host);
  if (names.empty()) return false;
  change.dropSnapshot();
  const std::vector<HostName> hosts(names.begin(), names.end());
  operation.fleet.begin(hosts, Need::kShim);
  CCTL_TRY(const ObservedCluster cluster,
           observeCluster(operation, connectedOf(operation.fleet, hosts)));
  bool has_written = false;
  for (const auto& [service, snapshot] : cluster.services) {
    CCTL_TRY(const Reconciled done, reconcile(operation, snapshot, {{{Wrong::kHealth}}}));
    has_written |= !done.repaired.empty();
  }
  return has_written;
}

registry::ReadSet registersOfChange(const Inventory& inventory, const ChangeRequest& request,
                                    bool checks_names) {
  registry::ReadSet wanted = checks_names ? allEndpointRegisters(inventory) : registry::ReadSet();
  for (const ServiceName& service : request.services) {
    addRegisters(wanted, serviceRegisters(inventory, service));
    wanted.keys.insert("history/" + service.str());
    wanted.to_write.insert({"desired/" + service.str(), "endpoints/" + service.str()});
  }
  for (const auto& [service, versions] : request.rollouts) {
    wanted.keys.insert({commitsKey(service), releaseKey(service, Version(versions.from))});
    wanted.to_write.insert(commitsKey(service));
  }
  return wanted;
}

// An instance that starts on a host looks up the services that it needs. The push also refuses a
// restored registry, which any write of endpoints could hide.
Result<void> observeAndPush(Operation& operation, Change& change, const ChangeRequest& request,
                            bool checks_names) {
  CCTL_TRY(auto snapshot,
           CommandSnapshot::read(operation,
                                 registersOfChange(operation.inventory(), request, checks_names)));
  std::set<HostName> hosts(request.hosts.begin(), request.hosts.end());
  hosts.insert(request.other_hosts.begin(), request.other_hosts.end());
  const auto observe = [&] {
    snapshot->askStatus({hosts.begin(), hosts.end()}, request.services);
    if (!request.rollouts.empty()) snapshot->askRenderings(request.services);
  };
  HostErrors missed;  // the end of the command reports them
  Result<bool> was_lacking = false;
  runTogether(operation, {[&] {
                            if (!checks_names) return;
                            was_lacking = pushMissingNames(operation, request.hosts,
                                                           snapshot->operation().registers, missed);
                          },
                          observe, [&] { prefetchDigestKey(snapshot->operation()); }});
  CCTL_CHECK(was_lacking);
  if (checks_names && missed.empty() && operation.recent != nullptr)
    operation.recent->noteAllNames(request.hosts);
  change.keepSnapshot(std::move(snapshot));
  if (*was_lacking || !missed.empty())
    change.dropSnapshot();  // the push may have started instances, or waited
  return {};
}

Result<ChangeEnd> prepareAndWork(Operation& operation, Change& change, const ChangeRequest& request,
                                 const Work& work) {
  const std::vector<HostName>& hosts = request.hosts;
  if (hosts.empty()) return work(change);
  const bool checks_names =
      operation.recent == nullptr || !operation.deaf.empty() ||
      !operation.recent->haveAllNames(hosts, operation.inventory().services.size());
  CCTL_CHECK(observeAndPush(operation, change, request, checks_names));
  bool has_written = false;
  for (const ServiceName& service : request.services) {
    CCTL_TRY(const bool recorded,
             recordAndPublish(operation, change.lease(service), hosts, &change.observer()));
    if (recorded) change.dropSnapshot();
    has_written |= recorded;
  }
  CCTL_TRY(const bool published, checks_names ? publishRecovered(operation, change) : false);
  if (has_written || published) CCTL_CHECK(pushMissingNames(operation, hosts));
  return work(change);
}

}  // namespace

Result<bool> recordAndPublish(Operation& operation, Lease& lease,
                              const std::vector<HostName>& hosts, Operation* observer) {
  RepairPolicy policy{{{Wrong::kUnrecordedStop, Wrong::kUnrecordedStart, Wrong::kRunsStopped,
                        Wrong::kUnpublished}}};
  policy.hosts = hosts;
  policy.observer = observer;
  CCTL_TRY(const Reconciled done, reconcileLocked(operation, lease, policy));
  const std::vector<std::string> lines = repairLines(done.repaired);
  if (std::ranges::any_of(done.repaired,
                          [](const auto& one) { return one.kind != Wrong::kUnpublished; }))
    addToHistory(operation, ServiceName(lease.service()),
                 newRecord(operation, "take-over", randomHex(8)),
                 {Ending::kDone, fmt::format("{}", fmt::join(lines, ", "))});
  for (const std::string& line : lines) operation.events.warning("", "taken over: " + line);
  return done.has_acted;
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
