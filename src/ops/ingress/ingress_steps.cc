#include "ops/ingress/ingress_steps.h"

#include <algorithm>

#include "ops/advice/remedies.h"
#include "ops/core/operation.h"
#include "ops/ingress/certificate_orders.h"
#include "ops/ingress/deployed_routes.h"
#include "ops/ingress/ingress_report.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/ingress_table.h"
#include "ops/ingress/passing_routes.h"
#include "ops/ingress/route_texts.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

bool isLed(registry::Registers& registers) {
  const Result<Supervision> supervision = readSupervision(registers);
  return supervision && supervision->has_leader;
}

bool isLedAfter(Operation& operation, const Propagation& propagation) {
  return propagation.ingress ? propagation.ingress->has_leader : isLed(operation.registers);
}

void reportPush(Operation& operation, const Result<IngressPush>& push, Propagation& propagation) {
  if (!push) {
    propagation.stale_view =
        "the routes were not updated; run 'clusterctl sync': " + push.error().message;
    return operation.warnOnce(kIngressService, propagation.stale_view);
  }
  const auto& settings = operation.inventory().ingress;
  for (const auto& [host, error] : push->unreachable)
    if (settings && std::ranges::count(settings->hosts, host) > 0)
      warnOfUnreachable(operation, host,
                        "its proxy gets no new routes or certificates until a master or "
                        "'clusterctl sync' reaches it");
  for (const auto& [host, why] : push->record.faults) {
    operation.warnOnce(host, "ingress: " + why);
    propagation.stale_view = fmt::format("{}: ingress: {}", host, why);
  }
}

// recordRoutes(), for a command whose inventory decides about guards. `only` is null for all
// services.
Result<DeployedRoutes> recordWithInventory(Operation& operation, registry::Registers& seen,
                                           const std::set<ServiceName>* only) {
  CCTL_TRY(DeployedRoutes routes, recordRoutes(operation, seen));
  if (routes.record.guards.empty()) return routes;
  CCTL_CHECK(editIngressRecord(operation.registers, [&](IngressRecord& record) {
    return dropAbandonedGuards(operation, only, record);
  }));
  return recordRoutes(operation);
}

// `only` is null for all services.
void warnOfRoutes(Operation& operation, const IngressRecord& record, bool has_leader,
                  const std::set<ServiceName>* only) {
  for (const IngressProblem& one :
       reportIngress(record, has_leader, operation.runtime().wall()).problems)
    if (one.host.empty() && (only == nullptr || one.service == kIngressService ||
                             only->contains(ServiceName(one.service))))
      operation.warnOnce(one.service,
                         fmt::format("{}; {}", one.text, remedyLines(one.next).front()));
}

// Also ends the moves and guards that the inventory no longer has.
Result<IngressPush> publishAllRoutes(Operation& operation, const Propagation& propagation) {
  if (const auto& known = propagation.ingress;
      known && known->push.record.passing.empty() && known->push.record.guards.empty())
    return known->push;
  CCTL_CHECK(reserveRoutes(operation, operation.inventory(), {}));
  CCTL_TRY(IngressPush push, publishRoutes(operation));
  if (push.record.guards.empty()) return push;
  CCTL_TRY(const DeployedRoutes routes,
           recordWithInventory(operation, operation.registers, nullptr));
  return pushIngress(operation, routes.record, routes.keepers);
}

}  // namespace

Result<IngressRecord> ingressAfter(Operation& operation, const Propagation& propagation) {
  if (propagation.ingress) return propagation.ingress->push.record;
  return readIngressRecord(operation.registers);
}

Result<void> reserveRoutes(Operation& operation, const Inventory& inventory,
                           const ServiceName& service) {
  if (!inventory.ingress) return {};
  CCTL_CHECK(editIngressRecord(operation.registers, [&](IngressRecord& record) {
    notePassingRoutes(record, inventory.services, service.str());
    return Result<void>();
  }));
  return {};
}

Result<void> checkRoutesPassed(Operation& operation, const ServiceName& service,
                               const std::set<ServiceName>& coming) {
  const Inventory& inventory = operation.inventory();
  if (!inventory.ingress) return {};
  CCTL_TRY(const DeployedRoutes now, recordRoutes(operation));
  return checkRoutesHaveSuccessors(now.record, inventory, service, coming);
}

Result<void> prepareProxies(Operation& operation, const ServiceName& service,
                            const std::vector<HostName>& hosts) {
  if (!operation.inventory().isIngress(service)) return {};
  CCTL_TRY(const IngressPush push, publishRoutes(operation));
  for (const HostName& host : hosts)
    if (const auto error = push.unreachable.find(host); error != push.unreachable.end())
      return fail(error->second);
  return {};
}

Result<void> guardRoutes(Operation& operation, const Manifest& manifest,
                         const SecretValues& secrets, bool skip_unreachable) {
  const std::optional<IngressSettings>& settings = operation.inventory().ingress;
  if (!settings || std::ranges::all_of(manifest.routes, [](const HttpRoute& one) {
        return one.auth_secret.empty();
      }))
    return {};
  CCTL_TRY(const IngressRecord record,
           editIngressRecord(operation.registers, [&](IngressRecord& stored) {
             return addGuards(operation, manifest, secrets, stored);
           }));
  if (std::ranges::count(record.guards, manifest.service.str(), &HttpRoute::service) == 0)
    return {};
  CCTL_TRY(const IngressPush push, publishRoutes(operation));
  for (const HostName& proxy : settings->hosts)
    if (push.unreachable.contains(proxy) && !skip_unreachable)
      return fail(Code::kUnreachable,
                  "{}: no instance was changed: the proxy on {} is unreachable, and would ask for "
                  "no password; repair the host, or pass --skip-unreachable",
                  manifest.service, proxy);
  if (push.record.faults.empty()) return {};
  const auto& [host, why] = *push.record.faults.begin();
  return fail(Code::kFailed,
              "{}: no instance was changed, because {} did not take `basic_auth`: {}",
              manifest.service, host, why);
}

Result<void> retryOrdersNow(Operation& operation) {
  CCTL_CHECK(editIngressRecord(operation.registers, [](IngressRecord& record) {
    endBackoff(record);
    return Result<void>();
  }));
  return {};
}

void updateIngress(Operation& operation, registry::Registers& seen,
                   const std::set<ServiceName>& changed, Propagation& propagation) {
  const bool is_proxy_changed = changed.contains(ServiceName(kIngressService));
  if (changed.empty() || (!operation.inventory().ingress && !is_proxy_changed)) return;
  const auto concerns = [&](const IngressRecord& record) {
    return is_proxy_changed || std::ranges::any_of(record.routes, [&](const HttpRoute& route) {
             return changed.contains(ServiceName(route.service));
           });
  };
  const Result<IngressRecord> before = readIngressRecord(seen);
  const Result<DeployedRoutes> routes = recordWithInventory(operation, seen, &changed);
  if (!routes) return reportPush(operation, fail(routes.error()), propagation);
  for (const auto& [service, why] : routes->record.unread)
    if (changed.contains(ServiceName(service)))
      reportPush(operation, fail(Code::kFailed, "{}: {}", service, why), propagation);
  if (before && !concerns(*before) && ingressTableOf(*before) == ingressTableOf(routes->record) &&
      !concerns(routes->record))
    return;
  const auto in_step = findKeepersInStep(operation, routes->record, routes->keepers);
  if (in_step)
    propagation.ingress = std::make_shared<IngressInStep>(IngressInStep{*in_step, isLed(seen)});
  const Result<IngressPush> push =
      in_step ? *in_step : pushIngress(operation, routes->record, routes->keepers);
  if (push) propagation.routed.insert(changed.begin(), changed.end());
  reportPush(operation, push, propagation);
}

void syncIngress(Operation& operation, Propagation& propagation) {
  if (operation.isCancelled()) return;
  if (!operation.inventory().ingress) {
    const Result<IngressRecord> record = readIngressRecord(operation.registers);
    if (!record) return reportPush(operation, fail(record.error()), propagation);
    if (record->keepers.empty()) return;
  }
  Result<IngressPush> push = publishAllRoutes(operation, propagation);
  if (!push) return reportPush(operation, push, propagation);
  const bool has_leader = isLedAfter(operation, propagation);
  for (const std::string& host : dueCertificates(push->record, operation.runtime().wall())) {
    if (has_leader)
      operation.events.step(host, "the leader orders its certificate; see 'clusterctl status'");
    else if (servedCertificate(push->record, host).secret.empty() &&
             !operation.inventory().serve.route)
      operation.warnOnce("", kRenewFromCron);
  }
  if (Result<IngressPush> ordered = has_leader ? push : orderDueCertificates(operation, *push))
    push = std::move(ordered);
  else
    operation.warnOnce("", "certificates were not ordered: " + ordered.error().message);
  if (propagation.ingress && propagation.ingress->push.record != push->record)
    propagation.ingress.reset();
  warnOfRoutes(operation, push->record, has_leader, nullptr);
  reportPush(operation, push, propagation);
}

void reportRoutes(Operation& operation, const Propagation& propagation) {
  const std::set<ServiceName>& services = propagation.routed;
  if (services.empty()) return;
  if (const Result<IngressRecord> record = ingressAfter(operation, propagation))
    warnOfRoutes(operation, *record, isLedAfter(operation, propagation),
                 services.contains(ServiceName(kIngressService)) ? nullptr : &services);
}

}  // namespace cctl::ops
