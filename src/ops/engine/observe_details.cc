#include "ops/engine/observe_details.h"

#include <algorithm>

#include <nlohmann/json.hpp>
#include "base/digest.h"
#include "ops/core/observe.h"
#include "ops/core/probe.h"
#include "ops/effects/host_settings.h"
#include "ops/engine/instance_repair.h"
#include "ops/ingress/deployed_routes.h"
#include "ops/ingress/ingress_table.h"
#include "ops/plan/dependent_plan.h"
#include "ops/rendering/renderings.h"
#include "protocol/generation_edits.h"

namespace cctl::ops {
namespace {

struct Observed {
  Operation& operation;
  const Snapshot& snapshot;
  const Manifest& manifest;
};

// Whether it knows no endpoint that serves, of a dependency that has some.
bool knowsNoneThatServes(const std::vector<std::string>& known, EndpointsByService endpoints) {
  for (auto& [service, list] : endpoints) {
    std::erase_if(list, [](const Endpoint& one) { return one.state != EndpointState::kReady; });
    const std::vector<std::string> serving = needsOf({{service, list}});
    if (!known.empty() && !list.empty() &&
        std::ranges::find_first_of(known, serving) == known.end())
      return true;
  }
  return false;
}

// During a rollout, the generation before the current one may still serve.
Result<std::vector<StaleInstance>> findStaleOf(const Observed& of, const Reaction& reaction,
                                               const Placed& placed,
                                               const EndpointsByService& endpoints) {
  CCTL_CHECK(checkAnswered(of.operation, of.snapshot, placed.host));
  std::vector<StaleInstance> stale;
  const bool with_older =
      !of.snapshot.desired.rolling_to.empty() && reaction.action != OnChange::kRestart;
  for (const protocol::InstanceStatus& status : of.snapshot.hosts.at(placed.host).instances) {
    if (status.index != placed.instance.index ||
        !(status.current || (with_older && status.pid != 0)))
      continue;
    const auto running = generationOn(of.operation, placed, status.generation);
    if (!running && running.error().code == Code::kNotFound) continue;
    if (!running) return fail(running.error());
    CCTL_TRY(const auto fresh,
             renderAgain(of.operation, of.manifest, placed.host, *running, endpoints));
    const Takes takes = protocol::editBetween(*running, fresh).takes;
    // An edit of the manifest that waits for its own deploy is no stale endpoint.
    if (takes == Takes::kNothing ||
        (reaction.why == Why::kLookedFor && fresh.spec_digest != running->spec_digest))
      continue;
    StaleInstance& one =
        stale.emplace_back(StaleInstance{{placed.instance, placed.host, status.generation,
                                          status.state == protocol::InstanceState::kReady}});
    one.needs_only_files =
        takes == Takes::kUpdate || !mustNotifyProcess(of.manifest, *running, fresh.needs);
    one.is_lost = reaction.why != Why::kProposed && knowsNoneThatServes(running->needs, endpoints);
    for (const auto& [service, list] : endpoints)
      if (list.empty() && std::ranges::count(running->needs, service.str()) == 0)
        one.emptied.push_back(service);
  }
  return stale;
}

Result<Renderings> observeRenderings(const Observed& of, const Reaction& reaction) {
  Operation& operation = of.operation;
  Renderings found{reaction};
  found.is_postponed = operation.starting.contains(of.snapshot.service);
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(operation.registers, of.manifest));
  Json json = Json::object();
  for (const auto& [needed, list] : endpoints) {
    for (const Endpoint& one : list) json[needed.str()].push_back(toJson(one));
    if (!list.empty() || operation.registers.leaseOn(needed) != nullptr) continue;
    CCTL_TRY(const auto lock, readLock(operation.registers, needed.str()));
    found.is_deferred = lock && !isLeftBehind(*lock, operation.identity);
    if (found.is_deferred) return found;
  }
  found.digest = sha256Hex(dumpJson(json));
  const Placement placement = followersOf(of.snapshot, reaction.returning);
  const auto stale = forEachOf<std::vector<StaleInstance>>(
      operation.fleet, placement,
      [&](const Placed& one) { return findStaleOf(of, reaction, one, endpoints); });
  for (size_t i = 0; i < stale.size(); ++i)
    if (stale[i])
      found.stale.append_range(*stale[i]);
    else
      found.unknown.emplace(placement[i], stale[i].error());
  return found;
}

// An instance that other endpoints have ended, or these, may run with them for some seconds.
Result<bool> staysReady(const Observed& of, const Placement& placement) {
  constexpr Millis kAccepted{10'000};
  constexpr Millis kAskEvery{500};
  const Millis enough = std::max(kAccepted, of.manifest.upgrade.observe);
  const Timer end(of.operation.runtime(), kAccepted);
  for (Millis least = enough - kAccepted;;) {
    std::optional<Millis> ready = Millis::max();
    for (const Placed& one : placement) ready = std::min(ready, readyFor(of.operation.fleet, one));
    if (!ready || *ready < least) return false;
    if (*ready >= enough || end.passed()) return true;
    least = *ready;
    CCTL_CHECK(of.operation.runtime().sleep(kAskEvery, of.operation.cancel));
  }
}

Result<void> observeAcceptance(const Observed& of, Renderings& found) {
  const Snapshot& snapshot = of.snapshot;
  std::vector<StaleInstance> running = found.stale;
  std::erase_if(running, [&](const StaleInstance& one) {
    return one.needs_only_files || staysStopped(snapshot, one.place());
  });
  if (running.empty() || found.is_postponed || found.reaction.action == OnChange::kNone ||
      snapshot.desired.refused_endpoints != found.digest ||
      std::ranges::any_of(running, &StaleInstance::is_lost))
    return {};
  Placement doubtful = placementOf(snapshot.service, snapshot.desired);
  std::erase_if(doubtful, [&](const Placed& one) {
    return !snapshot.desired.refused_by.contains(one.instance.index) ||
           staysStopped(snapshot, one) || !snapshot.hosts.contains(one.host) ||
           std::ranges::count(running, one.instance, &StaleInstance::id) > 0;
  });
  CCTL_TRY(const bool is_accepted, staysReady(of, doubtful));
  if (!is_accepted)
    found.refusal = Error{
        Code::kFailed,
        fmt::format(
            "{0} did not stay ready with them, so the others keep the old ones until it does; "
            "'clusterctl restart {0}' once it is fixed, or 'clusterctl stop {0}' to go on without "
            "it",
            foldNames(instancesOf(doubtful)))};
  for (const Placed& one : doubtful)
    if (is_accepted) found.accepting.insert(one.instance.index);
  return {};
}

// What the record itself lists as unread or faulty is a problem already.
void observeRoutes(const Observed& of, const IngressRecord& record, Details& details) {
  const ServiceName& service = of.snapshot.service;
  details.has_stale_routes =
      !hasRoutesOf(record, service, of.snapshot.desired.spec_digest) &&
      !record.unread.contains(service.str()) &&
      (!of.manifest.routes.empty() ||
       std::ranges::count(record.routes, service.str(), &HttpRoute::service) > 0);
  if (service.str() != kIngressService) return;
  std::vector<HostName> hosts = hostsOf(placementOf(service, of.snapshot.desired));
  std::erase_if(hosts, [&](const HostName& host) {
    return !of.snapshot.hosts.contains(host) || record.faults.contains(host.str());
  });
  const auto proxies =
      forEachOf<protocol::IngressStatus>(of.operation.fleet, hosts, [&](const HostName& host) {
        return askHost<protocol::IngressStatus>(of.operation.fleet, host,
                                                protocol::IngressRequest{}, of.operation.cancel);
      });
  const protocol::IngressTable table = ingressTableOf(record);
  for (size_t i = 0; i < hosts.size(); ++i)
    if (proxies[i] && proxies[i]->table != digestOfTable(table))
      details.stale_proxies.insert(hosts[i]);
}

}  // namespace

Result<Details> observeDetails(Operation& operation, const Snapshot& snapshot,
                               const Manifest& manifest, const DetailScope& scope) {
  const Observed of{operation, snapshot, manifest};
  Details details;
  if (scope.renderings) {
    CCTL_TRY(details.renderings, observeRenderings(of, *scope.renderings));
    if (scope.awaits_acceptance) CCTL_CHECK(observeAcceptance(of, details.renderings));
  }
  if (!scope.candidates.empty()) {
    CCTL_TRY(details.unstaged, findUnstaged(operation, snapshot, manifest, scope.candidates));
  }
  if (scope.ingress != nullptr) observeRoutes(of, *scope.ingress, details);
  if (!scope.settings.empty())
    details.stale_settings =
        settingsToPush(operation, connectedOf(operation.fleet, scope.settings), scope.settings_use);
  return details;
}

}  // namespace cctl::ops
