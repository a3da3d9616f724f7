#include "ops/queries/status_snapshots.h"

#include <algorithm>

#include "ops/engine/observe_details.h"
#include "ops/ingress/proxy_counts.h"
#include "ops/ingress/route_errors.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

DetailScope scopeOfStatus(const WantedView& wanted, const Manifest& manifest) {
  const auto is_changing = [&](const ServiceName& service) {
    return wanted.locks.contains(service) && wanted.locks.at(service) == LockStatus::kLive;
  };
  DetailScope scope;
  if (is_changing(manifest.service)) return scope;
  if (!manifest.depends_on.empty() && std::ranges::none_of(manifest.depends_on, is_changing))
    scope.renderings = Reaction();
  if (!wanted.routes.keepers.empty()) scope.ingress = &wanted.routes;
  return scope;
}

// A status of one service has not asked all hosts.
void addRouteErrors(Operation& operation, const HostReports& reports, const Target* only,
                    WantedView& wanted) {
  const bool has_routes = std::ranges::any_of(wanted.ingress.routes, [&](const RouteStatus& one) {
    return only == nullptr || only->includes(ServiceName(one.service));
  });
  if (!has_routes) return;
  std::vector<HostName> proxies = proxyHostsOf(operation.inventory());
  std::erase_if(proxies, [&](const HostName& host) {
    return reports.contains(host) ? !reports.at(host) : only == nullptr;
  });
  const bool canary_waits = std::ranges::any_of(
      wanted.desired, [](const auto& one) { return openKindOf(one.second) == OpenKind::kCanary; });
  observeRouteErrors(operation, proxies, canary_waits, wanted.ingress);
}

}  // namespace

Snapshot snapshotFrom(const WantedView& wanted, const HostReports& reports,
                      const ServiceName& service) {
  Snapshot snapshot;
  snapshot.service = service;
  if (wanted.desired.contains(service)) snapshot.desired = wanted.desired.at(service);
  if (const ServiceName owner(snapshot.desired.data_of); wanted.desired.contains(owner))
    addOwnerOfData(wanted.desired.at(owner), snapshot);
  if (wanted.endpoints.contains(service))
    snapshot.published = wanted.endpoints.at(service).endpoints;
  if (wanted.locks.contains(service)) snapshot.lock = wanted.locks.at(service);
  if (wanted.details.contains(service)) snapshot.details = wanted.details.at(service);
  for (const auto& [host, mark] : wanted.marks)
    if (mark.drained) snapshot.drained.insert(host);
  for (const auto& [host, report] : reports)
    if (report) {
      snapshot.hosts[host].address = report->address;
      snapshot.hosts[host].instances = ofService(report->instances, service);
    }
  // Without the host's own address, the published one is taken as right.
  for (const Endpoint& one : snapshot.published)
    if (snapshot.hosts.contains(one.host) && snapshot.hosts[one.host].address.empty())
      snapshot.hosts[one.host].address = one.address;
  return snapshot;
}

void addDetails(Operation& operation, const HostReports& reports, const Target* only,
                WantedView& wanted) {
  if (wanted.error) return;
  addRouteErrors(operation, reports, only, wanted);
  const Inventory& inventory = operation.inventory();
  std::vector<std::pair<ServiceName, DetailScope>> scopes;
  for (const auto& [service, desired] : wanted.desired) {
    if (only != nullptr && !only->includes(service)) continue;
    if (DetailScope scope = scopeOfStatus(wanted, *plainSetting(operation, service).manifest);
        scope.needsManifest())
      scopes.emplace_back(service, std::move(scope));
  }
  if (only == nullptr && !wanted.endpoints.empty() &&
      (!inventory.alerts.empty() || !inventory.views.empty())) {
    DetailScope& scope = scopes.emplace_back().second;
    for (const auto& [host, report] : reports)
      if (report) scope.settings.push_back(host);
  }
  auto all = forEachOf<Details>(operation.fleet, scopes, [&](const auto& one) {
    return observeDetails(operation, snapshotFrom(wanted, reports, one.first),
                          *plainSetting(operation, one.first).manifest, one.second);
  });
  for (size_t i = 0; i < all.size(); ++i)
    if (all[i])
      wanted.details[scopes[i].first] = std::move(*all[i]);
    else
      wanted.error = all[i].error();
}

}  // namespace cctl::ops
