#include "ops/commands/roll_out.h"

#include "model/core/address_host.h"
#include "ops/change/carry_out.h"
#include "ops/change/decide.h"
#include "ops/change/observe.h"
#include "ops/commands/zone_forecast.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/ingress_steps.h"
#include "ops/ingress/page_visits.h"
#include "ops/plan/siblings.h"
#include "ops/runs/deploy_hooks.h"

namespace cctl::ops {
namespace {

Result<Seen> observeWithoutLock(Operation& operation, const Wanted& wanted) {
  CCTL_TRY(const auto snapshot, connectFor(operation, wanted));
  CCTL_TRY(Seen seen, observe(snapshot->operation(), wanted, Depth::kPreview));
  for (const WantedService& one : wanted.services) {
    SeenService& own = seen.services.at(one.service);
    own.readiness = observeReadiness(snapshot->operation(), one, own);
  }
  return seen;
}

// A dry run ends after `decide`.
Result<DeployOutcomes> predictOutcomes(Operation& operation, const Wanted& wanted) {
  const RolloutOptions& options = wanted.services.front().options;
  CCTL_TRY(const Seen seen, observeWithoutLock(operation, wanted));
  const Proposal proposal = decide(wanted, seen);
  CCTL_CHECK(acceptProposal(operation, proposal));
  if (options.takes_over.empty())
    CCTL_CHECK(checkUnlocked(operation, wanted.scope, options.lock_wait));
  if (!wanted.services.front().isMove() || wanted.services.front().isAddition())
    CCTL_CHECK(warnOfZoneLosses(operation, wanted, seen));
  DeployOutcomes outcomes;
  for (const ServicePlan& plan : proposal.services) {
    const SeenService& own = seen.services.at(plan.service);
    DeployOutcome& outcome = outcomes.emplace_back(plannedOutcome(plan, *own.plan));
    outcome.ready = static_cast<int>(plan.plan.kept.size());
    outcome.downtime = own.preview->downtime;
    if (plan.names_version)
      reportUnplannedHooks(operation, own.plan->planned, own.plan->hooks, options.repeat_hooks);
    for (const DeployHook hook : plan.hooks)
      operation.events.phase(
          fmt::format("would run {} on {}", hookName(hook), plan.planned.placement.front().host));
  }
  return outcomes;
}

// A master orders it by itself.
bool lacksCertificate(Operation& operation, const Wanted& wanted) {
  const std::optional<IngressSettings>& ingress = operation.inventory().ingress;
  if (!ingress || !ingress->acme || !operation.secrets.runs_sources ||
      wanted.services.front().isMove())
    return false;
  const Result<IngressRecord> record = readIngressRecord(operation.registers);
  for (const WantedService& one : wanted.services)
    for (const HttpRoute& route : one.manifest().routes)
      if (record && !isAddressHost(route.host) &&
          servedCertificate(*record, route.host).secret.empty())
        return true;
  return false;
}

DeployOutcomes withDuration(DeployOutcomes outcomes, const Timer& timer) {
  for (DeployOutcome& one : outcomes) one.took = timer.elapsed();
  return outcomes;
}

void warnOfRemovedProcesses(Operation& operation, const ServiceName& application) {
  const auto all = readAllDesired(operation.registers);
  if (!all) return;  // the deploy's result stands
  for (const auto& [service, desired] : *all)
    if (wasProcessOf(operation.inventory(), application, service, desired))
      operation.warnOnce(
          service.str(),
          fmt::format("is deployed, but not in the inventory; 'clusterctl apply {}' removes it",
                      service));
}

std::vector<std::string> visitDeployedUrls(Operation& operation, const DeployOutcome& outcome) {
  const ServiceName& service = outcome.service;
  const Manifest* manifest = operation.inventory().findService(service);
  if (!operation.inventory().ingress || manifest == nullptr || manifest->routes.empty()) return {};
  const Result<IngressRecord> record = ingressAfter(operation, outcome.propagation);
  if (!record) return {};  // the deploy's result stands
  return visitPages(operation, *record, service);
}

}  // namespace

Result<DeployOutcomes> rollOut(Operation& operation, const Wanted& wanted) {
  const Timer timer(operation.runtime());
  const RolloutOptions& options = wanted.services.front().options;
  CCTL_CHECK(acceptProposal(operation, decide(wanted, Seen())));  // before any host is contacted
  if (options.dry_run) {
    CCTL_TRY(DeployOutcomes predicted, predictOutcomes(operation, wanted));
    return withDuration(std::move(predicted), timer);
  }

  CarriedOut done = carryOut(operation, wanted);
  done.end.orders_certificates =
      !done.refusal && (options.orders_certificates || lacksCertificate(*done.operation, wanted));
  const Propagation propagation =
      done.needs_finish ? finishOrSync(*done.operation, options, done.end) : Propagation();
  if (done.refusal) return fail(*done.refusal);
  for (DeployOutcome& one : done.groups.front()) one.propagation = propagation;
  return withDuration(std::move(done.groups.front()), timer);
}

Result<void> checkRollout(Operation& operation, const Wanted& wanted) {
  CCTL_TRY(const Seen seen, observeWithoutLock(operation, wanted));
  return acceptProposal(operation, decide(wanted, seen));
}

Result<DeployOutcomes> deploy(Operation& operation, const DeployRequest& request) {
  CCTL_TRY(const Wanted wanted, resolve(operation, request));
  CCTL_TRY(DeployOutcomes outcomes, rollOut(operation, wanted));
  if (operation.inventory().applications.contains(request.service))
    warnOfRemovedProcesses(operation, request.service);
  if (!request.dry_run && !combineOutcomes(outcomes).error)
    for (DeployOutcome& one : outcomes) one.urls = visitDeployedUrls(operation, one);
  return outcomes;
}

}  // namespace cctl::ops
