#include "ops/commands/apply_inventory.h"

#include <algorithm>
#include "ops/artifacts/lost_sign_off.h"
#include "ops/change/carry_out.h"
#include "ops/change/decide.h"
#include "ops/change/decide_tasks.h"
#include "ops/change/observe.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/commands/plan_snapshot.h"
#include "ops/commands/zone_forecast.h"
#include "ops/effects/host_settings.h"
#include "ops/ingress/ingress_steps.h"
#include "ops/teams/handover.h"
#include "ops/teams/team_request.h"
#include "release/release_store.h"

namespace cctl::ops {
namespace {

constexpr size_t kAppliedAtOnce = 8;

struct Draft {
  Wanted wanted;
  Seen seen;
  Proposal proposal;
  std::vector<OwnerChange> owners;
};

bool isOfWholePlatform(const Operation& operation, const ApplyRequest& request) {
  return !request.service && operation.team.empty();
}

Result<Draft> makeDraft(Operation& live, const ApplyRequest& request) {
  CCTL_TRY(const NamedReleases named, resolveNamedReleases(live, request));
  live.fleet.begin(live.inventory().registry_hosts, Need::kPlaced);
  CCTL_TRY(const PlanSnapshot cluster, takePlanSnapshot(live, request.service));
  Draft draft;
  if (isOfWholePlatform(live, request)) {
    CCTL_TRY(draft.owners, findOwnerChanges(cluster.whole->operation()));
  }
  for (const OwnerChange& one : draft.owners) live.events.phase(one.text);
  if (!request.service) warnOfSharedHosts(live);
  CCTL_TRY(draft.wanted, resolve(cluster.whole->operation(), request, named));
  CCTL_TRY(const auto snapshot, connectFor(cluster.whole->operation(), draft.wanted));
  Operation& observer = snapshot->operation();
  CCTL_TRY(draft.seen, observe(observer, draft.wanted, Depth::kPreview));
  draft.proposal = decide(draft.wanted, draft.seen);
  CCTL_CHECK(acceptProposal(live, draft.proposal, Severity::kInvalid));
  if (isOfWholePlatform(live, request)) warnOfLostSignOff(live);
  CCTL_CHECK(warnOfZoneLosses(observer, draft.wanted, draft.seen));

  CCTL_TRY(draft.proposal.drained, readDrained(observer.registers));
  if (!live.team.empty()) return draft;  // the hosts' settings are the platform's
  const std::set<HostName> viewing = live.inventory().hostsWithViews();
  const std::vector<HostName> hosts(viewing.begin(), viewing.end());
  live.fleet.begin(hosts, Need::kShim);
  draft.proposal.settings =
      settingsBehind(observer, connectedOf(live.fleet, hosts), draft.wanted.settings);
  return draft;
}

std::vector<WantedService*> servicesWithWork(Draft& draft) {
  std::vector<WantedService*> services;
  for (const std::vector<size_t>& group : draft.proposal.groups)
    for (const size_t index : group)
      services.push_back(&*std::ranges::find(
          draft.wanted.services, draft.proposal.services[index].service, &WantedService::service));
  return services;
}

// Only a service with work needs its release, which may have to be fetched.
Result<void> checkBeforeFirstChange(Operation& operation, Draft& draft) {
  CCTL_CHECK(acceptProposal(operation, draft.proposal));
  for (WantedService* one : servicesWithWork(draft)) {
    if (one->goal == Goal::kRollOut) CCTL_CHECK(resolveDeployedRelease(operation, *one));
    SeenService& seen = draft.seen.services.at(one->service);
    seen.readiness = observeReadiness(operation, *one, seen);
  }
  return acceptProposal(operation, decide(draft.wanted, draft.seen));
}

// A service without work runs as the checkout says. An application has one manifest for all
// processes.
Sent sentWithoutWork(const Inventory& inventory, const ApplyRequest& request, Draft& draft) {
  Sent sent = request.service ? Sent() : wholeCheckout();
  sent.settings = draft.wanted.settings;
  sent.services = draft.wanted.scope;
  // The masters keep the files of a spared service, and this checkout cannot name its templates.
  if (!draft.wanted.spared.empty()) {
    sent.all_except.reset();
    for (const WantedService& one : draft.wanted.services) sent.services.insert(one.service);
  }
  std::vector<WantedService*> open = servicesWithWork(draft);
  for (WantedService& one : draft.wanted.services)
    if (one.goal == Goal::kKeepCanary) open.push_back(&one);
  for (const WantedService* one : open) {
    sent.services.erase(one->service);
    for (const ServiceName& process : inventory.processesOf(inventory.applicationOf(one->service)))
      sent.services.erase(process);
  }
  return sent;
}

void addApplied(DeployOutcomes group, ApplyOutcome& all) {
  const std::optional<Error> error = combineOutcomes(group).error;
  all.error = worseOf(all.error, error);
  for (DeployOutcome& one : group) {
    const ServicePlan& plan =
        *std::ranges::find(all.proposal.services, one.service, &ServicePlan::service);
    all.any_applied |= !error && (plan.isGone() || plan.edited || !plan.addresses.empty() ||
                                  plan.secrets_behind || !plan.hooks.empty() || !one.plan.empty());
    one.failures.append_range(one.laterFailures());
    all.services.push_back({plan.service, plan.version, plan.isGone(), std::move(one)});
  }
}

Result<void> performApply(Operation& operation, const ApplyRequest& request, Draft& draft,
                          ApplyOutcome& outcome) {
  const Timer timer(operation.runtime());
  if (request.service == ServiceName(kIngressService)) CCTL_CHECK(retryOrdersNow(operation));
  CCTL_CHECK(recordOwnerChanges(operation, draft.owners));
  if (isOfWholePlatform(operation, request))
    if (const Result<void> stored = storeBackupSecrets(operation); !stored)
      operation.warnOnce("", "the masters lack the secrets of `backups`, which teams need: " +
                                 stored.error().message);
  CarriedOut done = carryOut(operation, approvedGroups(draft.wanted, draft.proposal),
                             {.tasks = tasksOf(draft.proposal),
                              .parallel = request.parallel,
                              .by_default = kAppliedAtOnce,
                              .is_cautious = request.parallel == 0},
                             sentWithoutWork(operation.inventory(), request, draft));
  for (DeployOutcomes& group : done.groups) addApplied(std::move(group), outcome);
  if (done.refusal) outcome.error = done.refusal;
  done.end.orders_certificates = !outcome.error && operation.team.empty();
  if (done.needs_finish) outcome.propagation = finish(*done.operation, done.end);
  if (done.refusal && !outcome.any_applied) return fail(*done.refusal);
  if (!outcome.error) outcome.error = draft.proposal.blocked;
  outcome.took = timer.elapsed();
  return {};
}

}  // namespace

Result<Proposal> planCluster(Operation& operation, const ApplyRequest& request) {
  CCTL_TRY(Draft draft, makeDraft(operation, request));
  const Inventory& inventory = operation.inventory();
  for (WantedService* one : servicesWithWork(draft))
    if (auto files = release::ReleaseStore(inventory.releases)
                         .load(storedName(inventory, one->service, one->version), one->version))
      one->files = std::make_shared<const ReleaseInfo>(std::move(*files));
  for (const Objection& one : decide(draft.wanted, draft.seen).objections)
    if (one.severity == Severity::kRefusal)
      operation.warnOnce("", "'clusterctl apply' would refuse this: " + one.withAdvice().message);
  return std::move(draft.proposal);
}

Result<ApplyOutcome> applyInventory(Operation& operation, const ApplyRequest& request,
                                    const ApplyQuestions& questions) {
  CCTL_CHECK(checkCommitted(operation));
  CCTL_TRY(Draft draft, makeDraft(operation, request));
  if (questions.verify) CCTL_CHECK(questions.verify(draft.proposal));
  CCTL_CHECK(checkBeforeFirstChange(operation, draft));
  ApplyOutcome outcome;
  outcome.proposal = draft.proposal;
  outcome.changes_owners = !draft.owners.empty();
  if (request.dry_run) {
    for (const WantedService* one : servicesWithWork(draft))
      CCTL_CHECK(checkUnlocked(operation, {one->service}, request.lock_wait));
    if (draft.proposal.blocked) return fail(*draft.proposal.blocked);
    return outcome;
  }
  if (questions.confirm && !draft.proposal.empty()) CCTL_CHECK(questions.confirm(draft.proposal));
  CCTL_CHECK(performApply(operation, request, draft, outcome));
  return outcome;
}

}  // namespace cctl::ops
