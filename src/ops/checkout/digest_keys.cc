#include "ops/checkout/digest_keys.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/core/probe.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

constexpr char kDigestKeyName[] = "key";

// Reads the key from the registry's hosts. Nullopt, for a lost key, once most of them say that they
// lack it.
Result<std::optional<std::string>> fetchDigestKey(Operation& operation, const std::string& id) {
  std::vector<HostName> hosts = operation.inventory().registry_hosts;
  operation.fleet.begin(hosts, Need::kShim);
  std::iter_swap(hosts.begin(), std::ranges::find(hosts, operation.fleet.awaitFirst(hosts)));
  HostErrors silent;
  for (const HostName& host : hosts) {
    auto stored = askKeeper<protocol::StoredSecrets>(
        operation, host, protocol::SecretsGetRequest{kDigestKeyOwner, id});
    if (stored) return stored->values[kDigestKeyName];
    if (stored.error().code != Code::kNotFound && stored.error().code != Code::kCorrupt)
      silent.emplace(host, stored.error());
  }
  if (2 * silent.size() < hosts.size()) return std::nullopt;
  return fail(describeHostErrors(silent));
}

}  // namespace

Result<DigestKey> findDigestKey(Operation& operation, const std::string& id) {
  CheckoutState& state = *operation.checkout;
  if (const std::lock_guard lock(state.mutex); state.digest_keys.contains(id))
    return DigestKey{id, state.digest_keys.at(id)};
  CCTL_TRY(const auto stored,
           id.empty() ? std::optional<std::string>() : fetchDigestKey(operation, id));
  const std::lock_guard lock(state.mutex);
  if (stored) return DigestKey{id, state.digest_keys[id] = *stored};
  if (state.digest_keys.empty()) state.digest_keys[randomHex(32)] = randomHex(32);
  return DigestKey{state.digest_keys.begin()->first, state.digest_keys.begin()->second};
}

bool storeDigestKey(Operation& operation, const DigestKey& key) {
  const protocol::SecretsPutRequest request{
      kDigestKeyOwner, key.id, {{kDigestKeyName, key.secret}}, operation.caller(0)};
  const auto stored = forEachOf<protocol::Empty>(
      operation.fleet, operation.inventory().registry_hosts,
      [&](const HostName& host) { return askKeeper(operation, host, request); });
  return std::ranges::any_of(stored, [](const auto& one) { return one.has_value(); });
}

}  // namespace cctl::ops
