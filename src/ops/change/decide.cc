#include "ops/change/decide.h"

#include <algorithm>
#include "ops/advice/remedies.h"
#include "ops/artifacts/release_source.h"
#include "ops/change/decide_checks.h"
#include "ops/change/decide_ports.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/route_changes.h"
#include "ops/placement/scaling.h"
#include "ops/plan/endpoint_health.h"
#include "ops/plan/targets.h"
#include "ops/runs/deploy_hooks.h"

namespace cctl::ops {
namespace {

const WantedService& wantedOf(const Wanted& wanted, const ServiceName& service) {
  return *std::ranges::find(wanted.services, service, &WantedService::service);
}

// Whether anything but the canary's version differs from the inventory.
bool differsBesideCanary(const WantedService& wanted, const SeenPlan& seen) {
  const Planned& planned = seen.planned;
  const Desired& desired = planned.snapshot.desired;
  const OpenChange open = openChangeOf(desired);
  const auto differs = [&](const RolloutTarget& target) {
    return !isSpecOf(*wanted.inventory, wanted.manifest(), Version(target.version), target.spec);
  };
  const auto is_working_canary = [&](const Placed& changed) {
    return std::ranges::any_of(planned.snapshot.compared, [&](const ObservedInstance& one) {
      return one.id == changed.instance && one.ready && one.version == open.version &&
             open.version.str() != desired.version;
    });
  };
  return seen.values.is_changed || differs(deployedTarget(desired)) ||
         (open.record && differs(open.record->target)) ||
         !std::ranges::all_of(renewedBy(planned.plan), is_working_canary) ||
         !itemsOf<ForgetStep>(planned.plan).empty();
}

// What runs may be right although the registry does not know it: an instance kept running on an
// unreachable host, and belongs there again.
bool isMisrecorded(const ServicePlan& plan, const Snapshot& snapshot) {
  const Desired& desired = snapshot.desired;
  const auto is_behind = [&](const InstanceId& id) {
    return desired.targets.behind.contains(id.index);
  };
  const bool has_become_process =
      desired.application == "" && plan.inventory->applicationOf(plan.service) != plan.service;
  return has_become_process || std::ranges::any_of(plan.plan.kept, is_behind) ||
         (plan.skipped.empty() && plan.planned.placement != placementOf(plan.service, desired));
}

bool hasOpenBackup(const Planned& planned) {
  const auto has_failed = [&](const Placed& one) {
    const protocol::InstanceStatus* status = planned.snapshot.current(one.host, one.instance.index);
    return status != nullptr && status->state == protocol::InstanceState::kReady &&
           status->backup && status->backup->unproven && !status->backup->failure.empty();
  };
  return !planned.intent.awaiting_restore.empty() ||
         std::ranges::any_of(planned.intent.instances, has_failed);
}

// The work that replaces no instance.
void addOtherWork(const WantedService& wanted, const SeenPlan& seen, ServicePlan& plan) {
  const Desired& desired = seen.planned.snapshot.desired;
  if (wanted.hasHooks() && seen.planned.intent.canRunHooks())
    plan.hooks = dueHooks(wanted.manifest().hooks, desired, seen.hooks, wanted.version.str(),
                          wanted.options.repeat_hooks);
  if (wanted.options.canary_only) std::erase(plan.hooks, DeployHook::kPostDeploy);
  const Snapshot& snapshot = seen.planned.snapshot;
  for (const Endpoint& one : readdressedEndpoints(snapshot))
    if (std::ranges::contains(plan.plan.kept_running, one.instance, &ObservedInstance::id))
      plan.addresses.push_back(fmt::format("{} is published at {}, in place of {}", one.instance,
                                           one.address,
                                           snapshot.endpointOf(one.instance.index)->address));
  if (!plan.plan.empty()) return;
  plan.backup_is_open = wanted.manifest().backup && hasOpenBackup(seen.planned);
  // Only a skipped host may know the variables that it runs with.
  plan.secrets_behind =
      seen.values.is_changed || seen.values.is_lacking ||
      (!plan.skipped.empty() && seen.values.revision != deployedTarget(desired).values);
  plan.edited =
      plan.unfinished.empty() &&
      ((seen.planned.intent.unfit.empty() && isMisrecorded(plan, seen.planned.snapshot)) ||
       seen.planned.intent.setting.digest() != desired.spec_digest);
}

void addPlan(const WantedService& wanted, const SeenPlan& seen, const IngressRecord& ingress,
             ServicePlan& plan) {
  const Planned& planned = seen.planned;
  plan.endpoints_revision = planned.snapshot.endpoints_revision;
  plan.skipped = planned.intent.skipped;
  if (plan.keepsCanary()) {
    plan.planned.manifest = &wanted.manifest();
    plan.is_blocked = differsBesideCanary(wanted, seen);
    return;
  }
  plan.planned = planInputOf(planned.snapshot, planned.intent);
  plan.plan = planned.plan;
  plan.restores_secret = seen.restores_secret;
  if (wanted.isMove()) return;
  // A canary leaves the routes as they are.
  if (!wanted.options.canary_only &&
      (plan.isGone() || planned.intent.setting.digest() != plan.spec_digest))
    plan.routes = routeChanges(ingress, plan.service, planned.intent.manifest().routes,
                               wanted.inventory->templates);
  if (wanted.inventory->isIngress(plan.service) && !wanted.inventory->ingress->acme)
    for (const auto& [host, issued] : ingress.issued)
      if (!issued.current.secret.empty() &&
          certificateSourceOf(ingress, host) == CertificateSource::kAuthority) {
        plan.routes.push_back(host + " loses HTTPS, because `ingress` has no `acme`");
        plan.ends_https = true;
      }
  if (!plan.isGone()) addOtherWork(wanted, seen, plan);
}

ServicePlan planService(const WantedService& wanted, const Seen& all) {
  ServicePlan plan;
  plan.service = wanted.service;
  plan.goal = wanted.goal;
  plan.version = wanted.version;
  plan.names_version = wanted.names_version;
  plan.retired = wanted.retired;
  plan.inventory = wanted.inventory;
  plan.release_digest = wanted.release_digest;
  if (all.services.empty()) return plan;

  const SeenService& seen = all.services.at(wanted.service);
  const Desired& desired = all.desired.at(wanted.service);
  plan.deployed = desired.version;
  plan.spec_digest = desired.spec_digest;
  plan.desired_revision = desired.revision;
  plan.scale = desired.scale;
  plan.ends_scale =
      plan.scale && plan.goal == Goal::kRollOut && !scaleFor(desired, wanted.manifest());
  if (plan.isGone()) plan.version = Version(desired.version);
  if (plan.goal == Goal::kNone)
    plan.deploy_command = deployCommandFor(*wanted.inventory, plan.service);
  if (!plan.isGone() && plan.retired.empty()) plan.unfinished = desired.rolling_to;
  if (seen.lock) (seen.is_lock_stale ? plan.stale_lock : plan.under_way) = describeLock(*seen.lock);
  if (seen.plan) addPlan(wanted, *seen.plan, all.ingress, plan);
  plan.open_text = openChangeText(desired);
  plan.remedies = forOpenChange({.service = plan.service,
                                 .desired = desired,
                                 .inventory = wanted.inventory.get(),
                                 .lacks_host = !plan.skipped.empty()});
  if (seen.preview) {
    plan.dependants = seen.preview->dependants;
    plan.needs = seen.preview->needs;
  }
  return plan;
}

bool hasWork(const ServicePlan& plan) {
  if (plan.isGone() || !plan.stale_lock.empty()) return true;
  return plan.goal == Goal::kRollOut &&
         (plan.planned.manifest == nullptr || !plan.plan.empty() || !plan.hooks.empty() ||
          !plan.addresses.empty() || plan.edited || plan.secrets_behind || plan.backup_is_open ||
          !plan.unfinished.empty());
}

// The processes of an application form one group. If there is any work, each service whose version
// is named takes part, so that the result lists it.
std::vector<std::vector<size_t>> groupsOf(const std::vector<ServicePlan>& plans) {
  std::vector<std::vector<size_t>> groups;
  if (std::ranges::none_of(plans, hasWork)) return groups;
  ServiceName open;
  for (size_t i = 0; i < plans.size(); ++i) {
    const ServicePlan& plan = plans[i];
    if (!hasWork(plan) && !plan.names_version) continue;
    const ServiceName application =
        plan.goal == Goal::kRollOut ? plan.inventory->applicationOf(plan.service) : ServiceName();
    if (std::exchange(open, application) != application || application.empty())
      groups.emplace_back();
    groups.back().push_back(i);
  }
  return groups;
}

Error blockedByCanary(const ServicePlan& plan) {
  return {Code::kPartial,
          withRemedies(fmt::format("{} differs from the inventory, and was not changed because its "
                                   "canary is waiting",
                                   plan.service),
                       forBlockedEdit(plan.remedies))};
}

// Under the lock: the plan stays within the one that was approved.
Result<void> approveWithin(const ServicePlan& approved, const Planned& now) {
  const Desired& desired = now.snapshot.desired;
  if (!approved.isGone() &&
      (desired.version != approved.deployed || desired.spec_digest != approved.spec_digest))
    return fail(Code::kStalePlan,
                "{}: nothing was changed: {} since the plan was made; make the plan again",
                approved.service,
                desired.version.empty() ? "it was retired" : desired.version + " was deployed");
  const auto more =
      beyond(planInputOf(now.snapshot, now.intent), now.plan, approved.planned, approved.plan);
  if (more.empty()) return {};
  return fail(Code::kStalePlan,
              "{}: things changed since the plan was made, and it would now also {}; make the plan "
              "again",
              approved.service, fmt::join(more, ", "));
}

}  // namespace

Proposal decide(const Wanted& wanted, const Seen& seen) {
  Proposal proposal;
  for (const WantedService& one : wanted.services)
    proposal.services.push_back(planService(one, seen));
  if (const Result<void> ordered = orderByPorts(proposal.services); !ordered)
    proposal.objections.push_back({.severity = Severity::kInvalid, .error = ordered.error()});
  proposal.groups = groupsOf(proposal.services);
  const SeenService unseen;
  PortsOnHosts freed;
  for (const ServicePlan& plan : proposal.services) {
    const CheckInput input{.command = wanted,
                           .cluster = seen,
                           .wanted = wantedOf(wanted, plan.service),
                           .seen = seen.services.empty() ? unseen : seen.services.at(plan.service),
                           .plan = plan,
                           .freed_ports = freed,
                           .has_work = hasWork(plan) || plan.names_version};
    proposal.objections.append_range(runChecks(input));
    freed.merge(givenUpPorts(plan));
    if (plan.is_blocked && !proposal.blocked) proposal.blocked = blockedByCanary(plan);
  }
  return proposal;
}

std::vector<Wanted> approvedGroups(const Wanted& wanted, const Proposal& proposal) {
  std::vector<Wanted> groups;
  for (const std::vector<size_t>& indexes : proposal.groups) {
    Wanted& group = groups.emplace_back(
        Wanted{.scope = wanted.scope, .spared = wanted.spared, .settings = wanted.settings});
    for (const size_t index : indexes) {
      const ServicePlan& plan = proposal.services[index];
      WantedService& one = group.services.emplace_back(wantedOf(wanted, plan.service));
      one.approved = plan.planned.placement;
      one.approve = std::bind_front(approveWithin, plan);
    }
  }
  return groups;
}

}  // namespace cctl::ops
