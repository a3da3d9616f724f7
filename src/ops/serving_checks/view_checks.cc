#include "ops/serving_checks/view_checks.h"

#include "model/core/node_set.h"
#include "ops/core/contacts.h"
#include "ops/core/operation.h"
#include "ops/effects/host_settings.h"
#include "ops/serving_checks/stranded_clients.h"

namespace cctl::ops {

StaleViews unreachableViews(Operation& operation, const ServiceName& service) {
  const std::set<HostName> showing = viewHostsToCheck(operation, service);
  StaleViews found;
  for (const HostName& host : showing)
    if (operation.deaf.contains(host)) found[host] = "did not receive the new endpoints";
  HostErrors unreachable;
  connectedOf(operation.fleet, {showing.begin(), showing.end()}, unreachable);
  for (const auto& [host, error] : unreachable)
    if (error.code == Code::kUnreachable) found[host] = withoutHost(host, error.message);
  for (auto& [host, why] : found)
    why = fmt::format("it has a view of {} that cannot be updated: {}", service, why);
  return found;
}

Result<void> tolerateStaleViews(Operation& operation, size_t most_lost, std::set<HostName> lost,
                                const StaleViews& stale) {
  for (const auto& [host, why] : stale) lost.insert(host);
  if (stale.empty() || lost.size() <= most_lost) {
    for (const auto& [host, why] : stale)
      if (operation.deaf.contains(host) || !operation.fleet.await(host))
        warnOfUnreachable(operation, host, why);
      else
        operation.warnOnce(host.str(), why);
    return {};
  }
  const auto& [host, why] = *stale.begin();
  operation.reported->isNew(host.str() + why);  // suppresses a warning that would repeat the error
  if (!operation.fleet.await(host))
    return fail(Code::kFailed,
                "{}: {}\n  If that host still runs, it would send clients to instances that are "
                "about to stop: bring it back, or continue with --skip-unreachable",
                host, why);
  return fail(
      Code::kFailed,
      "{}: {}\n  Its readers would be sent to instances that are about to stop: fix the view, or "
      "remove it "
      "from `views` if it is unused, and run this again; --skip-unreachable continues anyway",
      host, why);
}

Result<void> checkViewsFor(Operation& operation, const Planned& planned) {
  const Intent& intent = planned.intent;
  const ServiceName& service = intent.service();
  const bool is_waived = intent.policy().tolerates_stale_views;
  if (planned.plan.strays.empty() && itemsOf<DrainStep>(planned.plan).empty()) return {};
  StaleViews stale = brokenViews(operation, service, operation.cancel);
  const Code code = stale.empty() ? Code::kUnreachable : Code::kFailed;
  stale.merge(unreachableViews(operation, service));
  if (const Result<void> tolerated =
          tolerateStaleViews(operation, is_waived ? kAnyNumber : intent.mostUnreachable(),
                             {intent.skipped.begin(), intent.skipped.end()}, stale);
      !tolerated)
    return fail(code, "{}: nothing was changed: {}", service, tolerated.error().message);
  if (is_waived) return {};
  CCTL_TRY(const Placement stranded, findStrandedClients(operation, planned));
  if (stranded.empty()) return {};
  return fail(Code::kUnreachable,
              "{0}: nothing was changed: {1} would lose every address of {0}, because {2} is "
              "running, but cannot be reached over SSH\n  Restore that access, or continue with "
              "--skip-unreachable",
              service, foldNames(instancesOf(stranded)), foldNames(hostsOf(stranded)));
}

}  // namespace cctl::ops
