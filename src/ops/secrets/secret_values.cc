#include "ops/secrets/secret_values.h"

#include <algorithm>

#include "model/render/member_uses.h"
#include "model/render/repository.h"
#include "model/render/secret_uses.h"
#include "ops/checkout/checkout.h"
#include "ops/secrets/kept_values.h"
#include "ops/secrets/secret_reader.h"
#include "ops/state/secret_record.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

// Adds those of `needed` that `values` lacks from the newest values of one host. For a secret that
// the newest spec does not use, it takes the value of an earlier good spec.
Result<void> addKeptValues(Operation& operation, const HostName& host, const ServiceName& service,
                           const Desired& desired, const SecretSources& needed,
                           SecretValues& values) {
  std::vector<std::string> specs = {""};
  for (const GoodSpec& good : desired.good) specs.push_back(good.spec);
  for (const std::string& spec : specs) {
    if (std::ranges::all_of(needed, [&](const auto& one) { return values.contains(one.first); }))
      break;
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

std::optional<Error> earlierFailure(const Operation& operation, const std::string& key,
                                    const SecretSource& source) {
  SecretAccess::Resolved& resolved = *operation.secrets.resolved;
  const std::lock_guard lock(resolved.mutex);
  const auto found = resolved.of_hosts.find(source.text() + key);
  return found == resolved.of_hosts.end() ? std::nullopt : std::optional(found->second);
}

// Nullopt if the host has none. A source that has failed is not tried again by this command.
Result<std::optional<std::string>> readValueOfHost(Operation& operation, const std::string& key,
                                                   const SecretSource& source) {
  if (!operation.secrets.runs_sources || earlierFailure(operation, key, source))
    return std::nullopt;
  Result<std::string> value = readSecret(operation, nameInSecretKey(key), source);
  if (value || value.error().code == Code::kCancelled) return value;
  const std::lock_guard lock(operation.secrets.resolved->mutex);
  operation.secrets.resolved->of_hosts.emplace(source.text() + key, value.error());
  return std::nullopt;
}

// A manifest's `secrets_from` comes before the cluster's, but must not decide where root's restic
// writes. Taking the cluster's value would give it to a service that means another secret.
Result<void> checkBackupSecretStays(Operation& operation, const Manifest& manifest,
                                    const std::string& name, const SecretSource& source,
                                    const std::string& value) {
  if (!manifest.backup || !manifest.secrets_from || source.kind != SecretSource::Kind::kEntry ||
      !std::ranges::contains(membersNamedIn(repositoryTexts(manifest.backup->repository), "secret"),
                             name))
    return {};
  SecretSource of_cluster = source;
  of_cluster.collections.erase(of_cluster.collections.begin());
  if (!of_cluster.collections.empty() && readSecret(operation, name, of_cluster) == value)
    return {};
  return fail(Code::kBadInput,
              "{}: `backups` in cluster.yaml uses secret {}, which this manifest's `secrets_from` "
              "({}) would replace; define that one in cluster.yaml, and remove or rename the "
              "manifest's",
              manifest.service, name, manifest.secrets_from->text());
}

// It never takes a stored value, which may be from the service's former owner.
Result<SecretValues> withSentValues(const Operation& operation, const ServiceName& service,
                                    const SecretSources& needed, SecretValues values) {
  const SentSecrets* sent = operation.secrets.sent.get();
  for (const auto& [name, source] : needed) {
    if (sent == nullptr || !sent->contains(service) || !sent->at(service).contains(name))
      return fail(Code::kBadInput, "{}: the team has sent no value for secret {}", service, name);
    values[name] = sent->at(service).at(name);
  }
  return values;
}

}  // namespace

bool hasSecretsOfHosts(const SecretSources& needed) {
  return std::ranges::any_of(needed,
                             [](const auto& one) { return !hostInSecretKey(one.first).empty(); });
}

HostErrors hostsWithoutSecrets(const Operation& operation, const Inventory& inventory,
                               const Manifest& manifest, const SecretValues& values) {
  HostErrors lacking;
  for (const auto& [key, source] : neededSecrets(inventory, manifest, DeployHooks::kSkip))
    if (const std::string host = hostInSecretKey(key); !host.empty() && !values.contains(key))
      lacking.emplace(
          HostName(host),
          earlierFailure(operation, key, source)
              .value_or(Error{Code::kBadInput,
                              fmt::format("no reachable host keeps its value of secret {} ({})",
                                          nameInSecretKey(key), source.text())}));
  return lacking;
}

Result<std::set<HostName>> findHostsWithoutSecrets(Operation& operation, const Inventory& inventory,
                                                   const Manifest& manifest, SecretsFrom from) {
  std::set<HostName> hosts;
  if (!hasSecretsOfHosts(neededSecrets(inventory, manifest, DeployHooks::kSkip))) return hosts;
  CCTL_TRY(const SecretValues values,
           secretsFor(operation, inventory, manifest, from, DeployHooks::kSkip));
  for (const auto& [host, why] : hostsWithoutSecrets(operation, inventory, manifest, values))
    hosts.insert(host);
  return hosts;
}

Result<SecretValues> currentStoredValues(Operation& operation, const ServiceName& service,
                                         const SecretSources& needed) {
  SecretValues values;
  CCTL_TRY(const auto hosts, readSecretHosts(operation.registers, service));
  if (!hosts) return values;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  size_t silent = 0;
  const std::set<HostName> masters = masterKeepers(operation.inventory(), operation.secrets);
  for (const HostName& host : mastersFirst(operation, *hosts)) {
    SecretSources kept = needed;
    std::erase_if(kept, [&](const auto& one) { return !keepsKey(host, masters, one.first); });
    const Result<void> added = addKeptValues(operation, host, service, desired, kept, values);
    if (!added && added.error().code == Code::kCancelled) return fail(added.error());
    if (!added && added.error().code != Code::kCorrupt &&
        operation.inventory().findHost(host) != nullptr && ++silent == hosts->size())
      return fail(Code::kUnreachable, "no host that keeps the secrets of {} answers: {}", service,
                  added.error().message);
  }
  return values;
}

Result<SecretValues> secretsFor(Operation& operation, const Inventory& inventory,
                                const Manifest& manifest, SecretsFrom from, DeployHooks hooks,
                                SecretValues values) {
  SecretSources needed = neededSecrets(inventory, manifest, hooks);
  // A team's spec has no source that anybody could read.
  const bool runs_sources = operation.secrets.runs_sources && manifest.team.empty();
  std::erase_if(values, [&](const auto& one) { return needed.erase(one.first) == 0; });
  if (needed.empty()) return values;
  if (from == SecretsFrom::kSources && !manifest.team.empty())
    return withSentValues(operation, manifest.service, needed, std::move(values));
  if (from == SecretsFrom::kHosts || !runs_sources) {
    auto stored = currentStoredValues(operation, manifest.service, needed);
    if (!stored && !(runs_sources && stored.error().code == Code::kUnreachable)) return stored;
    if (stored) values.merge(*stored);
  }
  for (const auto& [name, source] : needed) {
    if (values.contains(name)) continue;
    if (!hostInSecretKey(name).empty()) {
      CCTL_TRY(const auto own, readValueOfHost(operation, name, source));
      if (own && from == SecretsFrom::kHosts)
        CCTL_CHECK(checkSecretsCurrent(operation, manifest.service, {{name, *own}}));
      if (own) values[name] = *own;
      continue;
    }
    if (!manifest.team.empty())
      return fail(Code::kBadInput,
                  "{}: no reachable host keeps secret {}; the next deploy by the team {} stores it",
                  manifest.service, name, manifest.team);
    if (!runs_sources)
      return fail(
          Code::kBadInput,
          "{}: no reachable host keeps secret {}, and a master does not read its source ({}); run "
          "'clusterctl deploy' for this service where that source is available",
          manifest.service, name, source.text());
    auto value = readSecret(operation, name, source);
    if (!value) return fail(value.error().context(manifest.service.str()));
    CCTL_CHECK(checkBackupSecretStays(operation, manifest, name, source, *value));
    if (from == SecretsFrom::kHosts)
      CCTL_CHECK(checkSecretsCurrent(operation, manifest.service, {{name, *value}}));
    values[name] = std::move(*value);
  }
  return values;
}

std::set<HostName> masterKeepers(const Inventory& inventory, const SecretAccess& access) {
  std::set<HostName> keepers = access.masters;
  const std::vector<HostName>& masters =
      inventory.serve.hosts.empty() ? inventory.registry_hosts : inventory.serve.hosts;
  keepers.insert(masters.begin(), masters.end());
  return keepers;
}

std::vector<HostName> mastersFirst(const Operation& operation, const std::set<HostName>& hosts) {
  const std::set<HostName> masters = masterKeepers(operation.inventory(), operation.secrets);
  std::vector<HostName> ordered(hosts.begin(), hosts.end());
  std::stable_partition(ordered.begin(), ordered.end(),
                        [&](const HostName& one) { return masters.contains(one); });
  return ordered;
}

std::set<HostName> secretKeepers(const Inventory& inventory, const SecretAccess& access,
                                 const Manifest& manifest, const Placement& placement) {
  std::set<HostName> keepers = masterKeepers(inventory, access);
  for (const Placed& placed : placement) keepers.insert(placed.host);
  if (manifest.failover)
    for (const HostName& host : eligibleHosts(inventory, manifest)) keepers.insert(host);
  std::erase_if(keepers, [&](const HostName& host) { return inventory.findHost(host) == nullptr; });
  return keepers;
}

}  // namespace cctl::ops
