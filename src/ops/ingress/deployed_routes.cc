#include "ops/ingress/deployed_routes.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/acme/keys.h"
#include "ops/artifacts/specs.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/ingress_table.h"
#include "ops/ingress/passing_routes.h"
#include "ops/ingress/route_texts.h"
#include "ops/secrets/secret_values.h"
#include "ops/state/operator_state.h"
#include "ops/state/read_sets.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

using AllDesired = std::map<ServiceName, Desired>;

// Enough to notice a change, and it keeps the register small.
constexpr size_t kSpecPrefix = 16;

void takeProxySettings(const Manifest& ingress, IngressRecord& record) {
  record.trusted_proxies = trustedProxiesOf(ingress);
  record.health_path = healthPathOf(ingress);
  record.proxy_protocol = usesProxyProtocol(ingress);
  record.http2 = http2SettingOf(ingress);
  setAuthority(record, acmeDirectoryOf(ingress));
}

void readSpecs(Operation& operation, const AllDesired& all, IngressRecord& record) {
  const auto is_removed = [&](const std::string& name) {
    const auto found = all.find(ServiceName(name));
    return found == all.end() || found->second.spec_digest.empty();
  };
  std::erase_if(record.specs, [&](const auto& one) { return is_removed(one.first); });
  std::erase_if(record.routes, [&](const HttpRoute& one) { return is_removed(one.service); });
  const ServiceMap& today = operation.inventory().services;
  // The first proxy starts before its spec counts as deployed.
  if (is_removed(kIngressService) && operation.inventory().ingress) {
    takeProxySettings(today.at(ServiceName(kIngressService)), record);
    record.has_auto_http2 = true;
  }
  for (const auto& [service, desired] : all) {
    const std::string digest = desired.spec_digest.substr(0, kSpecPrefix);
    if (digest.empty() || record.specs[service.str()] == digest) continue;
    const auto edited =
        fetchSpecIfEdited(operation, service, Version(desired.version), desired.spec_digest);
    if (!edited) {
      record.unread[service.str()] = edited.error().message;
      continue;
    }
    const Manifest& manifest = *edited ? (*edited)->manifest : today.at(service);
    replaceRoutes(record, service.str(), manifest.routes);
    if (service.str() == kIngressService) takeProxySettings(manifest, record);
    const auto& files = *edited ? (*edited)->templates : operation.inventory().templates;
    if (const Result<void> stored = storePages(operation, manifest.routes, files, record))
      record.specs[service.str()] = digest;
    else
      record.unread[service.str()] = stored.error().message;
  }
}

std::vector<std::string> stoppedServices(const AllDesired& all, const IngressRecord& record) {
  std::vector<std::string> stopped;
  for (const auto& one : all)
    if (std::ranges::count(record.routes, one.first.str(), &HttpRoute::service) > 0 &&
        std::ranges::all_of(one.second.placement, [&](const auto& placed) {
          return isStopped(one.second, placed.first);
        }))
      stopped.push_back(one.first.str());
  return stopped;
}

Result<void> passToReady(Operation& operation, const AllDesired& all, IngressRecord& record) {
  if (record.passing.empty()) return {};
  std::set<std::string> ready;
  for (const auto& [address, service] : record.passing) {
    // If its predecessor was removed, it owns the route already, and reading its spec ends the
    // note.
    record.specs.erase(service);
    CCTL_TRY(const ServiceEndpoints published,
             readEndpoints(operation.registers, ServiceName(service)));
    if (std::ranges::count(published.endpoints, EndpointState::kReady, &Endpoint::state) > 0)
      ready.insert(service);
  }
  passRoutes(record, ready);
  readSpecs(operation, all, record);
  return {};
}

Result<void> readProvided(Operation& operation, const HttpRoute& route, IngressRecord& record) {
  const SecretSources needed{{route.cert_secret, {}}, {route.key_secret, {}}};
  CCTL_TRY(const SecretValues values,
           currentStoredValues(operation, ServiceName(route.service), needed));
  if (values.size() != needed.size())
    return fail(Code::kNotFound, "no reachable host keeps the secrets of `route.tls`");
  CCTL_TRY(const CertifiedKey pair,
           certifyKey(values.at(route.cert_secret), values.at(route.key_secret), route.host));
  if (servedCertificate(record, route.host).secret == sha256Hex(pair.pem)) return {};
  CCTL_CHECK(checkReplacement(record, route.host, {"", pair.not_before, pair.not_after},
                              operation.runtime().wall()));
  CCTL_TRY(const std::string secret, storeIngressSecret(operation, record, pair.pem));
  record.provided[route.host] = {secret, pair.not_before, pair.not_after};
  std::erase(record.plain, route.host);
  return {};
}

// The key exists before the first order, so that the proxies need no reload for its thumbprint.
Result<void> makeAccountKey(Operation& operation, IngressRecord& record) {
  if (record.directory.empty() || !record.account.empty()) return {};
  CCTL_TRY(const std::string key, newPrivateKey());
  CCTL_TRY(record.thumbprint, jwkThumbprint(key));
  CCTL_TRY(record.account, storeIngressSecret(operation, record, key));
  return {};
}

// Empty if the cluster has no ingress.
std::set<HostName> currentKeepers(Operation& operation, const AllDesired& all,
                                  const IngressRecord& record) {
  const Inventory& inventory = operation.inventory();
  const auto deployed = all.find(ServiceName(kIngressService));
  if (!inventory.ingress && (deployed == all.end() || record.keepers.empty())) return {};
  std::set<HostName> keepers = secretKeepers(inventory, operation.secrets, {}, {});
  if (inventory.ingress)
    keepers.insert(inventory.ingress->hosts.begin(), inventory.ingress->hosts.end());
  if (deployed != all.end())
    for (const auto& [index, host] : deployed->second.placement) keepers.emplace(host);
  return keepers;
}

// Former keepers stay listed until they are emptied, or leave the inventory.
std::vector<std::string> withFormerKeepers(const Inventory& inventory, const IngressRecord& record,
                                           const std::set<HostName>& current) {
  std::set<std::string> names;
  for (const HostName& host : current) names.insert(host.str());
  for (const std::string& name : record.keepers)
    if (inventory.findHost(HostName(name)) != nullptr) names.insert(name);
  return {names.begin(), names.end()};
}

}  // namespace

bool hasRoutesOf(const IngressRecord& record, const ServiceName& service,
                 const std::string& spec_digest) {
  const auto read = record.specs.find(service.str());
  return (read == record.specs.end() ? "" : read->second) == spec_digest.substr(0, kSpecPrefix);
}

Result<DeployedRoutes> recordRoutes(Operation& operation) {
  return recordRoutes(operation, operation.registers);
}

Result<DeployedRoutes> recordRoutes(Operation& operation, registry::Registers& snapshot) {
  std::set<HostName> current;
  // It reads inside the edit, so that it starts over if another command has seen newer specs.
  const auto refresh = [&](IngressRecord& record) -> Result<void> {
    CCTL_TRY(auto batch, registry::RegisterSnapshot::take(
                             operation.registers, allDesiredRegisters(operation.inventory())));
    CCTL_TRY(const AllDesired all, readAllDesired(batch));
    current = currentKeepers(operation, all, record);
    std::vector<std::string> keepers = withFormerKeepers(operation.inventory(), record, current);
    if (current.empty()) record = {};
    record.keepers = std::move(keepers);
    if (current.empty()) return {};
    const IngressRecord before = record;
    record.unread.clear();
    readSpecs(operation, all, record);
    CCTL_CHECK(passToReady(operation, all, record));
    trackCertificates(record, operation.runtime().wall());
    trackPlainHosts(before, record);
    record.stopped = stoppedServices(all, record);
    refreshRouteTexts(operation, record);
    std::set<std::string> provided;
    for (const HttpRoute& route : record.routes)
      if (!route.cert_secret.empty() && provided.insert(route.host).second)
        if (const Result<void> read = readProvided(operation, route, record); !read)
          record.unread[route.service] = read.error().message;
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    return makeAccountKey(operation, record);
  };
  CCTL_TRY(const IngressRecord record, editIngressRecord(snapshot, refresh));
  return DeployedRoutes{record, current};
}

Result<IngressPush> publishRoutes(Operation& operation) {
  CCTL_TRY(DeployedRoutes routes, recordRoutes(operation));
  CCTL_TRY(IngressPush push, pushIngress(operation, routes.record, routes.keepers));
  if (ingressTableOf(push.record) == ingressTableOf(routes.record)) return push;
  // The push may have dropped lost secrets, which are now made again.
  CCTL_TRY(routes, recordRoutes(operation));
  return pushIngress(operation, routes.record, routes.keepers);
}

}  // namespace cctl::ops
