#include "ops/commands/retire.h"

#include "ops/change/finish.h"
#include "ops/change/observe_intent.h"
#include "ops/core/observe.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/predictions.h"
#include "ops/guests/guests.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/rendering/deployed.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

// A host that this inventory lacks counts as gone, unless the leader still sees it up.
HostErrors unknownButUp(Operation& operation, const Desired& desired) {
  HostErrors unknown;
  for (const auto& [index, host] : desired.placement)
    if (operation.inventory().findHost(HostName(host)) == nullptr)
      unknown[HostName(host)] = {
          Code::kUnreachable,
          fmt::format("{}: is not in this inventory; the master removes what runs there", host)};
  if (unknown.empty()) return unknown;
  const Result<Supervision> supervision = readSupervision(operation.registers);
  std::erase_if(unknown, [&](const auto& one) {
    return supervision && (!supervision->has_leader || supervision->down.contains(one.first));
  });
  return unknown;
}

Result<ChangeEnd> retireLocked(Operation& operation, Change& change, const Intent& intent,
                               RetireOutcome& outcome) {
  const ServiceName& service = intent.service();
  CCTL_TRY(Planned planned, planIntent(operation, intent));
  change.note(service, {planned.snapshot.desired.version, "", {}});
  planned.snapshot.failed.merge(unknownButUp(operation, planned.snapshot.desired));
  CCTL_TRY(const PlanOutcome done, executeAndCommit(operation, change, planned));
  outcome.removed = done.results.removed;
  outcome.failed = planned.snapshot.failed;
  for (const InstanceFailure& one : done.failures)
    outcome.failed.emplace(one.host, Error{one.unreachable ? Code::kUnreachable : Code::kFailed,
                                           fmt::format("{}: {}", one.host, one.problem)});
  const std::string failed =
      outcome.failed.empty() ? "" : describeHostErrors(outcome.failed).message;
  if (done.error && done.error->code == Code::kCancelled)
    return fail(Code::kCancelled, "interrupted: {} goes on as before", service);
  if (done.error)
    return fail(Code::kPartial, "{} is retired in part; run the same command again: {}{}", service,
                done.error->message, failed.empty() ? "" : "\n" + failed);
  if (!failed.empty()) return ChangeEnd{Ending::kPartial, failed};
  if (outcome.skipped.empty()) return ChangeEnd();
  return ChangeEnd{Ending::kPartial, fmt::format("skipped: {}", fmt::join(outcome.skipped, ", "))};
}

}  // namespace

Result<RetireView> examineRetire(Operation& operation, const ServiceName& service) {
  operation.fleet.begin(allHosts(operation.inventory()), Need::kStarted);
  CCTL_TRY(const Snapshot known, readService(operation, service));
  CCTL_TRY(const bool retired, isRetired(operation.registers, service));
  CCTL_TRY(ClientsOutcome clients, findClients(operation, {service, Millis(0)}));
  auto dependants = directDependants(operation.inventory().services, service);
  std::erase_if(dependants, [&](const ServiceName& one) {
    const Result<Desired> desired = readDesired(operation.registers, one);
    return desired && desired->version.empty() &&
           isRetired(operation.registers, one).value_or(false);
  });
  const Inventory& inventory = operation.inventory();
  // No team keeps an operator from retiring a service of the platform.
  const auto is_of_team = [&](const ClientProcess& one) {
    return inventory.teamOf(service) == nullptr && one.as &&
           inventory.teamOf(one.as->service) != nullptr;
  };
  std::erase_if(clients.watchers, is_of_team);
  std::erase_if(clients.clients, [&](const SeenClient& one) { return is_of_team(one.client); });
  CCTL_TRY(const IngressRecord ingress,
           inventory.ingress ? readIngressRecord(operation.registers) : IngressRecord());
  std::vector<HttpRoute> borrowing = routesBorrowingFrom(ingress, service.str());
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  return RetireView{
      known.desired.version,
      placementOf(service, known.desired),
      known.published.size(),
      retired,
      std::move(dependants),
      std::move(clients),
      findBusyRoutes(operation, service),
      findPastClients(operation, service, operation.runtime().wall() - std::chrono::days(30)),
      std::move(borrowing),
      guestsOf(all, service)};
}

Result<RetireOutcome> retire(Operation& operation, const RetireRequest& request) {
  const Timer timer(operation.runtime());
  operation.fleet.begin(allHosts(operation.inventory()), Need::kStarted);
  CCTL_TRY(Intent intent, removalOf(operation, request.service, request));
  // It goes as far as it can, on every host.
  intent.hosts.clear();
  intent.other_hosts = allHosts(operation.inventory());
  RetireOutcome outcome;
  outcome.skipped = intent.skipped;
  if (request.dry_run) {
    CCTL_CHECK(checkUnlocked(operation, {request.service}, request.lock_wait));
    CCTL_TRY(const Planned planned, planIntent(operation, intent));
    CCTL_CHECK(predictDependents(operation, planned, outcome.dependants));
    return outcome;
  }
  const auto work = [&](Change& change) {
    return retireLocked(operation, change, intent, outcome);
  };
  CCTL_TRY(const Changed changed,
           runTransaction(operation, {"retire", {request.service}, request.lock_wait, ""}, work));
  // The masters drop a manifest that has left the inventory.
  Sent sent;
  if (!operation.inventory().hasService(request.service)) sent.services = {request.service};
  outcome.propagation = finishOrSync(operation, request, {.unsynced = changed, .sent = sent});
  outcome.took = timer.elapsed();
  return outcome;
}

}  // namespace cctl::ops
