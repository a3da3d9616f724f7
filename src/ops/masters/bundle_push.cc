#include "ops/masters/bundle_push.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/core/checkout.h"
#include "ops/core/command_snapshot.h"
#include "ops/masters/authorized_keys.h"
#include "ops/masters/bundle_loading.h"
#include "ops/masters/inventory_commit.h"
#include "ops/masters/sign_off_guard.h"
#include "ops/state/superseded.h"
#include "protocol/releases.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

// The masters must keep watching a host that has instances.
Result<void> checkNoHostIsDropped(Operation& operation, const MasterRoutes& routes) {
  const auto is_dropped = [&](const HostName& host) {
    return routes.contains(host) && operation.inventory().findHost(host) == nullptr;
  };
  if (std::none_of(routes.begin(), routes.end(),
                   [&](const auto& one) { return is_dropped(one.first); }))
    return {};
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  for (const auto& [service, desired] : all)
    for (const Placed& placed : placementOf(service, desired))
      if (is_dropped(placed.host) && service.str() != kMasterService)
        return fail(Code::kRefused,
                    "this inventory lacks {}, where {} is placed; update your checkout, or run "
                    "'clusterctl apply {}' to move it",
                    placed.host, placed.instance, service);
  return {};
}

// Authorizes the masters on new and changed hosts. One that no master watches may have lost their
// keys by `unbootstrap`.
Result<void> updateRoutes(Operation& operation, const MasterRecord& record, MasterRoutes& routes) {
  const Inventory& inventory = operation.inventory();
  CCTL_CHECK(checkNoHostIsDropped(operation, routes));
  for (const HostName& host : inventory.host_order)
    if (!routes.contains(host)) operation.fleet.begin({host}, Need::kShim);
  // The leader reaches the other hosts, and has the same settings for them.
  std::vector<HostConnection*> changed = connectedOf(operation.fleet, operation.fleet.inUse());
  std::erase_if(changed, [&](const HostConnection* host) {
    const auto route = routes.find(host->name);
    return route != routes.end() && host->hello.watched &&
           route->second.stamp == routeStamp(*inventory.findHost(host->name), *host, record.keys);
  });
  for (const auto& [host, error] : authorizeOn(operation, changed, record.keys, routes))
    operation.events.warning(
        host.str(), "the masters were not authorized: " + withoutHost(host, error.message));

  return checkReachesRegistry(inventory, routes);
}

// A command records its files before it replaces the bundle, and reads the record of the files
// after that of the bundle. So it either sees a colleague's change, or fails with kConflict.
Result<void> pushInventory(Operation& live, const MasterRecord& record) {
  const ServiceName own_service(kMasterService);
  CCTL_TRY(const auto snapshot,
           CommandSnapshot::read(live, {.keys = {supersededKey({}), "desired/" + own_service.str(),
                                                 commitsKey(own_service)}}));
  Operation& operation = snapshot->operation();
  HostErrors unreachable;
  const std::vector<HostConnection*> masters =
      connectedMasters(operation.fleet, record.keys, unreachable);
  if (masters.empty()) return fail(Code::kUnreachable, "none of their hosts is reachable");
  CCTL_CHECK(checkCommitted(operation));
  CCTL_CHECK(checkMastersKnow(operation, versionedUsesOfCluster(operation.inventory())));
  for (const auto& [name, manifest] : operation.inventory().services)
    CCTL_CHECK(checkMastersKnow(operation, versionedUsesOf(operation.inventory(), manifest)));
  CCTL_TRY(const Bundle current, fetchBundle(operation.fleet, record));
  CCTL_TRY(MasterRoutes routes, routesOf(current));
  const bool is_current = mayApplyClusterFile(operation);
  if (is_current) CCTL_CHECK(updateRoutes(operation, record, routes));
  CCTL_TRY(Bundle own, makeBundle(operation.inventory(), routes, operation.cancel));
  const Bundle local = localEntriesOf(own);
  CCTL_TRY(std::set<std::string> kept, recordCheckout(operation, &local));
  if (!is_current) kept.insert(kClusterFile);
  CCTL_TRY(Bundle bundle, mergeBundles(current, std::move(own), kept));
  if (!kept.contains(kClusterFile)) {
    CCTL_TRY(bundle, guardSignOff(operation, current, std::move(bundle)));
  }
  const std::string digest = bundleDigest(bundle);
  if (digest != record.bundle && !kept.empty() && operation.inventory().require_committed)
    return fail(Code::kRefused,
                "`require_committed` allows no mix of two commits; update this checkout first");
  if (digest != record.bundle || kept.empty())
    CCTL_CHECK(recordBundleCommit(operation, digest, kept.empty()));
  if (digest == record.bundle) return {};
  // A master whose host misses the bundle fetches it from the others.
  const auto stored = doForEach(operation.fleet, masters, [&](HostConnection* host) {
    return storeBundle(*host, bundle, operation.caller(0));
  });
  if (std::none_of(stored.begin(), stored.end(), [](const auto& one) { return one.has_value(); }))
    return stored.front();
  CCTL_CHECK(replaceBundle(operation.registers, record, digest));
  operation.events.step("", "pushed the inventory to the masters");
  pruneMasterFiles(live, masters, digest);
  return awaitBundleLoaded(operation, namesOf(masters));
}

Result<void> publishCheckout(Operation& operation, Operation& observer) {
  CCTL_TRY(const MasterRecord record, readMasterRecord(observer.registers));
  if (!record.keys.empty())
    return pushInventory(operation, record).map_error([](const Error& error) {
      return error.context(
          "the masters keep their previous inventory until 'clusterctl sync' succeeds");
    });
  // A write would initialize the registry of a cluster that has none.
  CCTL_TRY(const std::vector<std::string> deployed, observer.registers.list("desired/"));
  if (deployed.empty()) return {};
  const auto recorded = recordCheckout(observer, nullptr);
  return recorded ? Result<void>()
                  : fail(recorded.error().context("the inventory's changes were not recorded"));
}

}  // namespace

std::vector<HostConnection*> connectedMasters(HostPool& hosts, const MasterKeys& keys,
                                              HostErrors& errors) {
  std::vector<HostName> names;
  for (const auto& [host, key] : keys)
    if (hosts.inventory().findHost(host)) names.push_back(host);
  hosts.begin(names, Need::kShim);
  return connectedOf(hosts, names, errors);
}

Result<Bundle> fetchBundle(HostPool& hosts, const MasterRecord& record) {
  HostErrors unreachable;
  for (HostConnection* host : connectedMasters(hosts, record.keys, unreachable)) {
    auto stored = host->shim->call<protocol::StoredSecrets>(
        protocol::SecretsGetRequest{kMasterService, record.bundle}, Deadline::in(kRequestTimeout),
        hosts.cancel());
    if (stored && bundleDigest(stored->values) == record.bundle) return std::move(stored->values);
  }
  if (hosts.cancel() != nullptr && hosts.cancel()->cancelled())
    return fail(Code::kCancelled, "interrupted");
  return fail(Code::kNotFound,
              "no reachable host has the inventory bundle {:.12}; run 'clusterctl serve --install'",
              record.bundle);
}

Result<MasterRoutes> knownRoutes(Operation& operation, const MasterRecord& record) {
  if (record.keys.empty()) return MasterRoutes();
  return fetchBundle(operation.fleet, record).and_then(routesOf);
}

Result<void> checkMastersKnow(Operation& operation, const VersionedUses& uses) {
  if (uses.empty()) return {};
  CCTL_TRY(const Desired masters, readDesired(operation.registers, ServiceName(kMasterService)));
  return checkMastersAccept(masters.version, uses);
}

Result<void> storeBundle(HostConnection& host, const Bundle& bundle,
                         const protocol::Caller& caller) {
  CCTL_CHECK(host.shim->call<protocol::Empty>(
      protocol::SecretsPutRequest{kMasterService, bundleDigest(bundle), bundle, caller},
      Deadline::in(kRequestTimeout)));
  return {};
}

HostErrors authorizeOn(Operation& operation, const std::vector<HostConnection*>& hosts,
                       const MasterKeys& keys, MasterRoutes& routes) {
  const Inventory& inventory = operation.inventory();
  const auto results = forEachOf<Authorization>(operation.fleet, hosts, [&](HostConnection* host) {
    return authorizeMasters(*host, inventory.cluster, keys, operation.cancel);
  });
  HostErrors errors;
  for (size_t i = 0; i < hosts.size(); ++i) {
    const HostConnection& host = *hosts[i];
    if (!results[i]) {
      errors.emplace(host.name, results[i].error());
      continue;
    }
    routes[host.name] = results[i]->route;
    routes[host.name].stamp = routeStamp(*inventory.findHost(host.name), host, keys);
    if (results[i]->problem.empty()) continue;
    const std::string advice =
        keys.empty()
            ? fmt::format("remove the keys whose comment starts with {}:{}:", kMasterService,
                          inventory.cluster)
            : fmt::format("authorize these lines for user {}:\n{}", results[i]->route.user,
                          fmt::join(authorizedLines(inventory.cluster, host.root, keys), "\n"));
    operation.events.warning(
        host.name.str(),
        fmt::format("authorized_keys was not changed ({}); {}", results[i]->problem, advice));
  }
  return errors;
}

void pruneMasterFiles(Operation& operation, const std::vector<HostConnection*>& hosts,
                      const std::string& bundle_digest) {
  const auto desired = readDesired(operation.registers, ServiceName(kMasterService));
  if (!desired || !desired->rolling_to.empty()) return;
  // The shim keeps what a running instance needs. The next call repeats what fails here.
  protocol::PruneRequest request;
  request.service = kMasterService;
  if (!bundle_digest.empty()) request.keep_specs = {bundle_digest};
  request.caller = operation.caller(0);
  (void)callEach<protocol::PruneReply>(
      operation, hosts, [&](const HostConnection&) { return request; }, operation.cancel);
}

bool claimMastersUpdate(Operation& operation) { return operation.reported->isNew(kMasterService); }

void updateMasters(Operation& operation, Operation& observer) {
  const bool in_master = !operation.secrets.runs_sources;
  if (in_master || operation.isCancelled() || !claimMastersUpdate(operation)) return;
  constexpr int kMostAttempts = 3;
  Result<void> done = publishCheckout(operation, observer);
  for (int i = 1; i < kMostAttempts && !done && done.error().code == Code::kConflict; ++i)
    done = publishCheckout(operation, operation);
  if (!done && done.error().code != Code::kCancelled)
    operation.events.warning("", done.error().message);
}

}  // namespace cctl::ops
