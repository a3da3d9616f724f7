#include "ops/masters/bundle_push.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/masters/authorized_keys.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

Result<void> pushInventory(Operation& operation, const MasterRecord& record) {
  const Inventory& inventory = operation.inventory();
  HostErrors unreachable;
  const std::vector<HostConnection*> masters =
      connectedMasters(operation.fleet, record.keys, unreachable);
  if (masters.empty()) return fail(Code::kUnreachable, "none of their hosts is reachable");
  CCTL_TRY(MasterRoutes routes, knownRoutes(operation, record));
  std::vector<HostConnection*> changed =
      connectedOf(operation.fleet, allHosts(inventory), unreachable);
  std::erase_if(changed, [&](const HostConnection* host) {
    const auto route = routes.find(host->name);
    return route != routes.end() &&
           route->second.stamp == routeStamp(*inventory.findHost(host->name), *host, record.keys);
  });
  for (const auto& [host, error] : authorizeOn(operation, changed, record.keys, routes))
    operation.events.warning(
        host.str(), "the masters were not authorized: " + withoutHost(host, error.message));

  CCTL_TRY(const Bundle bundle, makeBundle(inventory, routes, operation.cancel));
  const std::string digest = bundleDigest(bundle);
  if (digest == record.bundle) return {};
  // A master whose host misses the bundle fetches it from the others.
  const auto stored = doForEach(operation.fleet, masters, [&](HostConnection* host) {
    return storeBundle(*host, bundle, operation.caller(0));
  });
  if (std::none_of(stored.begin(), stored.end(), [](const auto& one) { return one.has_value(); }))
    return stored.front();
  CCTL_CHECK(replaceMasterRecord(operation.registers, record, {record.keys, digest}));
  operation.events.step("", "pushed the inventory to the masters");
  pruneMasterFiles(operation, masters, digest);
  return {};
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
  return fail(Code::kNotFound,
              "no reachable host has the inventory bundle {:.12}; run 'clusterctl serve --install'",
              record.bundle);
}

Result<MasterRoutes> knownRoutes(Operation& operation, const MasterRecord& record) {
  const Result<Bundle> previous = fetchBundle(operation.fleet, record);
  if (!previous) return MasterRoutes();
  CCTL_TRY(MasterRoutes routes, routesOf(*previous));
  std::erase_if(routes,
                [&](const auto& one) { return !operation.inventory().findHost(one.first); });
  return routes;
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

bool claimMastersUpdate(Operation& operation) {
  return operation.aftermath->told.insert(kMasterService).second;
}

void updateMasters(Operation& operation) {
  const bool in_master = !operation.secrets.runs_sources;
  if (in_master || !claimMastersUpdate(operation)) return;
  const Result<MasterRecord> record = readMasterRecord(operation.registers);
  // The caller reports a lost quorum itself.
  if (record ? record->keys.empty() : record.error().code == Code::kNoQuorum) return;
  const Result<void> pushed =
      record ? pushInventory(operation, *record) : Result<void>(fail(record.error()));
  if (!pushed && pushed.error().code != Code::kCancelled)
    operation.events.warning("",
                             "the masters keep their previous inventory until 'clusterctl "
                             "sync' succeeds: " +
                                 pushed.error().message);
}

}  // namespace cctl::ops
