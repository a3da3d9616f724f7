#include "ops/masters/bundle_push.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/masters/authorized_keys.h"
#include "ops/state/records.h"
#include "protocol/releases.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {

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

Result<void> storeBundle(HostConnection& host, const Bundle& bundle,
                         const protocol::Caller& caller) {
  CCTL_CHECK(host.shim->call<protocol::Empty>(
      protocol::SecretsPutRequest{kMasterService, bundleDigest(bundle), bundle, caller},
      Deadline::in(kRequestTimeout)));
  return {};
}

HostErrors authorizeOn(Operation& operation, const std::vector<HostConnection*>& hosts,
                       const MasterRecord& masters, MasterRoutes& routes) {
  const Inventory& inventory = operation.inventory();
  const auto results = forEachOf<Authorization>(operation.fleet, hosts, [&](HostConnection* host) {
    return authorizeMasters(*host, inventory.cluster, masters, operation.cancel);
  });
  HostErrors errors;
  for (size_t i = 0; i < hosts.size(); ++i) {
    const HostConnection& host = *hosts[i];
    if (!results[i]) {
      errors.emplace(host.name, results[i].error());
      continue;
    }
    routes[host.name] = results[i]->route;
    routes[host.name].stamp = routeStamp(*inventory.findHost(host.name), host, masters.keys);
    if (results[i]->problem.empty()) continue;
    const std::string advice =
        masters.keys.empty()
            ? fmt::format("remove the keys whose comment starts with {}:{}:", kMasterService,
                          inventory.cluster)
            : fmt::format("authorize these lines for user {}:\n{}", results[i]->route.user,
                          fmt::join(authorizedLines(inventory.cluster, host.root, masters.keys,
                                                    masters.ecdsa_keys),
                                    "\n"));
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

}  // namespace cctl::ops
