#include "ops/core/secret_values.h"

#include <algorithm>

#include "model/render/secret_uses.h"
#include "ops/core/probe.h"
#include "ops/core/secret_reader.h"
#include "ops/state/secret_record.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

template <typename Reply, typename Request>
Result<Reply> askKeeper(Operation& operation, const HostName& name, const Request& request) {
  if (operation.inventory().findHost(name) == nullptr)
    return fail(Code::kUnreachable, "{} is not in the inventory", name);
  operation.fleet.begin({name}, Need::kShim);
  return askHost<Reply>(operation.fleet, name, request);
}

// Adds those of `needed` that `values` lacks from the newest values of one host. For a secret that
// the newest spec does not use, it takes the value of an earlier good spec.
Result<void> addKeptValues(Operation& operation, const HostName& host, const ServiceName& service,
                           const Desired& desired, const SecretSources& needed,
                           SecretValues& values) {
  std::vector<std::string> specs = {""};
  for (const GoodSpec& good : desired.good) specs.push_back(good.spec);
  for (const std::string& spec : specs) {
    if (values.size() == needed.size()) break;
    const auto kept = askKeeper<protocol::StoredSecrets>(
        operation, host, protocol::SecretsGetRequest{service.str(), spec});
    if (!kept && kept.error().code != Code::kNotFound) return fail(kept.error());
    if (!kept && spec.empty()) break;
    if (!kept) continue;
    for (const auto& [name, value] : kept->values)
      if (needed.contains(name)) values.try_emplace(name, value);
  }
  return {};
}

template <typename RequestOf>
HostErrors sendToKeepers(Operation& operation, const std::set<HostName>& keepers,
                         const RequestOf& request) {
  const std::vector<HostName> hosts(keepers.begin(), keepers.end());
  const auto replies = forEachOf<protocol::Empty>(
      operation.fleet, hosts,
      [&](const HostName& host) { return askKeeper<protocol::Empty>(operation, host, request); });
  HostErrors errors;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!replies[i]) errors.emplace(hosts[i], replies[i].error());
  return errors;
}

}  // namespace

Result<SecretValues> currentStoredValues(Operation& operation, const ServiceName& service,
                                         const SecretSources& needed) {
  SecretValues values;
  CCTL_TRY(const auto hosts, readSecretHosts(operation.registers, service));
  if (!hosts) return values;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  size_t silent = 0;
  for (const HostName& host : *hosts) {
    const Result<void> added = addKeptValues(operation, host, service, desired, needed, values);
    if (!added && added.error().code == Code::kCancelled) return fail(added.error());
    if (!added && added.error().code != Code::kCorrupt &&
        operation.inventory().findHost(host) != nullptr && ++silent == hosts->size())
      return fail(Code::kUnreachable, "no host that keeps the secrets of {} answers: {}", service,
                  added.error().message);
  }
  return values;
}

Result<SecretValues> secretsFor(Operation& operation, const Inventory& inventory,
                                const Manifest& manifest, SecretsFrom from, DeployHooks hooks) {
  const SecretSources needed = neededSecrets(inventory, manifest, hooks);
  const bool runs_sources = operation.secrets.runs_sources;
  SecretValues values;
  if (needed.empty()) return values;
  if (from == SecretsFrom::kHosts || !runs_sources) {
    auto stored = currentStoredValues(operation, manifest.service, needed);
    if (!stored && !(runs_sources && stored.error().code == Code::kUnreachable)) return stored;
    if (stored) values = std::move(*stored);
  }
  for (const auto& [name, source] : needed) {
    if (values.contains(name)) continue;
    if (!runs_sources)
      return fail(
          Code::kBadInput,
          "{}: no reachable host keeps secret {}, and a master does not read its source ({}); run "
          "'clusterctl deploy' for this service where that source is available",
          manifest.service, name, source.text());
    auto value = readSecret(operation, name, source);
    if (!value) return fail(value.error().context(manifest.service.str()));
    values[name] = std::move(*value);
  }
  return values;
}

std::set<HostName> secretKeepers(const Inventory& inventory, const SecretAccess& access,
                                 const Manifest& manifest, const Placement& placement) {
  std::set<HostName> keepers = access.masters;
  const std::vector<HostName>& masters =
      inventory.serve.hosts.empty() ? inventory.registry_hosts : inventory.serve.hosts;
  keepers.insert(masters.begin(), masters.end());
  for (const Placed& placed : placement) keepers.insert(placed.host);
  if (manifest.failover)
    for (const HostName& host : eligibleHosts(inventory, manifest)) keepers.insert(host);
  std::erase_if(keepers, [&](const HostName& host) { return inventory.findHost(host) == nullptr; });
  return keepers;
}

Result<bool> areStoredSecretsBehind(Operation& operation, const DeployedSecrets& secrets) {
  if (secrets.values.empty()) return false;
  const ServiceName& service = secrets.manifest.service;
  CCTL_TRY(const auto current, readSecretHosts(operation.registers, service));
  for (const HostName& host :
       secretKeepers(secrets.inventory, operation.secrets, secrets.manifest, secrets.placement)) {
    const auto kept = askKeeper<protocol::StoredSecrets>(
        operation, host, protocol::SecretsGetRequest{service.str(), ""});
    if (!kept && !operation.fleet.await(host)) continue;
    if (!kept || !current || !current->contains(host) ||
        !std::includes(kept->values.begin(), kept->values.end(), secrets.values.begin(),
                       secrets.values.end()))
      return true;
  }
  return false;
}

Result<void> storeSecrets(Operation& operation, const DeployedSecrets& secrets,
                          const std::string& spec_digest, const protocol::Caller& caller) {
  const ServiceName& service = secrets.manifest.service;
  SecretSources others = neededSecrets(secrets.inventory, secrets.manifest);
  if (others.empty()) return {};
  std::erase_if(others, [&](const auto& one) { return secrets.values.contains(one.first); });
  CCTL_TRY(SecretValues values, currentStoredValues(operation, service, others));
  values.insert(secrets.values.begin(), secrets.values.end());
  if (values.empty()) return {};

  // The register exists before any host has a value, so that `retire` knows to remove them.
  CCTL_TRY(const auto before, readSecretHosts(operation.registers, service));
  if (!before) CCTL_CHECK(writeSecretHosts(operation.registers, service, std::set<HostName>()));
  operation.reached("store secrets");
  std::set<HostName> keepers =
      secretKeepers(secrets.inventory, operation.secrets, secrets.manifest, secrets.placement);
  std::set<HostName> former = before.value_or(std::set<HostName>());
  std::erase_if(former, [&](const HostName& host) { return keepers.contains(host); });
  for (const auto& [host, error] :
       sendToKeepers(operation, keepers,
                     protocol::SecretsPutRequest{service.str(), spec_digest, values, caller})) {
    keepers.erase(host);
    operation.events.warning(
        host.str(),
        fmt::format("did not store the secrets of {0}; 'clusterctl apply {0}' tries again: {1}",
                    service, withoutHost(host, error.message)));
  }
  if (before != keepers) CCTL_CHECK(writeSecretHosts(operation.registers, service, keepers));
  // One that is unreachable keeps them until the service is retired.
  sendToKeepers(operation, former, protocol::SecretsRemoveRequest{service.str(), caller});
  return {};
}

Result<HostErrors> copyStoredSecrets(Operation& operation, const Inventory& inventory,
                                     const Manifest& manifest, const std::set<HostName>& hosts,
                                     const std::string& spec_digest,
                                     const protocol::Caller& caller) {
  const ServiceName& service = manifest.service;
  CCTL_TRY(auto keepers, readSecretHosts(operation.registers, service));
  if (!keepers || std::includes(keepers->begin(), keepers->end(), hosts.begin(), hosts.end()))
    return HostErrors();
  CCTL_TRY(const SecretValues values,
           currentStoredValues(operation, service, neededSecrets(inventory, manifest)));
  if (values.empty())
    return fail(Code::kUnreachable, "no host that keeps the secrets of {} answers", service);
  const HostErrors errors = sendToKeepers(
      operation, hosts, protocol::SecretsPutRequest{service.str(), spec_digest, values, caller});
  for (const HostName& host : hosts)
    if (!errors.contains(host)) keepers->insert(host);
  CCTL_CHECK(writeSecretHosts(operation.registers, service, keepers));
  return errors;
}

Result<void> removeSecrets(Operation& operation, const ServiceName& service,
                           const protocol::Caller& caller) {
  CCTL_TRY(const auto keepers, readSecretHosts(operation.registers, service));
  if (!keepers) return {};
  const std::vector<HostName> all = allHosts(operation.inventory());
  std::set<HostName> remaining;
  for (const auto& [host, error] :
       sendToKeepers(operation, {all.begin(), all.end()},
                     protocol::SecretsRemoveRequest{service.str(), caller})) {
    if (!keepers->contains(host)) continue;
    remaining.insert(host);
    operation.events.warning(host.str(), fmt::format("still has the secrets of {}: {}", service,
                                                     withoutHost(host, error.message)));
  }
  return writeSecretHosts(operation.registers, service,
                          remaining.empty() ? std::nullopt : std::optional(remaining));
}

}  // namespace cctl::ops
