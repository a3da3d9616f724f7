#include "ops/ingress/ingress_hosts.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/acme/keys.h"
#include "ops/core/probe.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/ingress_table.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

using protocol::IngressStatus;

constexpr Millis kProxyUpdateTime{45'000};
constexpr Millis kAskProxyEvery{100};
constexpr int kMostTablePuts = 5;

template <typename Reply, typename Request>
Result<Reply> callKeeper(Operation& operation, const std::string& keeper, const Request& request) {
  const HostName name(keeper);
  if (operation.inventory().findHost(name) == nullptr)
    return fail(Code::kUnreachable, "{} is not in the inventory", name);
  if (operation.deaf.contains(name)) return fail(Code::kUnreachable, "{} does not answer", name);
  operation.fleet.begin({name}, Need::kShim);
  if (const auto host = operation.fleet.await(name); !host)
    return fail(Error{Code::kUnreachable, host.error().message});
  return atHost<Reply>(operation.fleet, name, [&](HostConnection& host) -> Result<Reply> {
    return host.shim->call<Reply>(request, Deadline::in(kRequestTimeout), operation.cancel);
  });
}

Result<protocol::Empty> putPem(Operation& operation, const std::string& keeper,
                               const std::string& pem) {
  return callKeeper<protocol::Empty>(operation, keeper,
                                     protocol::SecretsPutRequest{protocol::kIngressSecrets,
                                                                 sha256Hex(pem),
                                                                 {{protocol::kPemValue, pem}},
                                                                 operation.caller(0)});
}

// Returns the status once the proxy is no longer busy. A failure of the proxy is in `problem`.
Result<IngressStatus> awaitProxy(Operation& operation, const std::string& keeper) {
  for (const Timer patience(operation.runtime(), kProxyUpdateTime); !patience.passed();) {
    CCTL_TRY(IngressStatus status, statusOfKeeper(operation, keeper));
    if (!status.busy) return status;
    CCTL_CHECK(operation.runtime().sleep(kAskProxyEvery, operation.cancel));
  }
  return fail(Code::kFailed, "the proxy is still being updated");
}

// A secret that no keeper has is dropped from the record.
Result<void> copySecret(Operation& operation, const IngressRecord& record,
                        const std::string& digest, const std::string& keeper) {
  const Result<std::string> pem = fetchIngressSecret(operation, record, digest);
  if (pem) return putPem(operation, keeper, *pem).transform([](protocol::Empty) {});
  if (pem.error().code == Code::kNotFound)
    CCTL_CHECK(editIngressRecord(operation.registers, [&](IngressRecord& stored) {
      if (stored.keepers == record.keepers) dropSecret(stored, digest);
      return Result<void>();
    }));
  return fail(pem.error());
}

const char* http2ModeOf(const IngressRecord& record) {
  if (record.http2) return *record.http2 ? protocol::kHttp2On : protocol::kHttp2Off;
  return record.has_auto_http2 ? protocol::kHttp2Auto : protocol::kHttp2On;
}

// Nothing if the host is up to date. Nobody verifies a default certificate,
// so each host gets its own, and the registry need not know it.
Result<std::optional<protocol::IngressListener>> listenerUpdate(const IngressRecord& record,
                                                                const IngressStatus& status) {
  protocol::IngressListener listener{.http2 = http2ModeOf(record)};
  const bool lacks_certificate = !record.trusted_proxies.empty() && !status.has_default_certificate;
  if (status.http2 == listener.http2 && !lacks_certificate) return std::nullopt;
  if (lacks_certificate) {
    CCTL_TRY(listener.default_certificate,
             newSelfSignedCertificate(protocol::kDefaultCertificateName));
  }
  return listener;
}

bool servesTable(const IngressStatus& status, const protocol::IngressTable& table) {
  return status.table == digestOfTable(table) && status.secrets == table.secrets && !status.busy &&
         status.problem.empty();
}

// The record is read after the host's status, and the put names the table that it replaces. A slow
// command therefore cannot overwrite a newer table.
Result<IngressStatus> updateKeeper(Operation& operation, const std::string& keeper) {
  CCTL_TRY(IngressStatus status, statusOfKeeper(operation, keeper));
  CCTL_TRY(const IngressRecord record, readIngressRecord(operation.registers));
  const protocol::IngressTable table = ingressTableOf(record);
  CCTL_TRY(const auto listener, listenerUpdate(record, status));
  if (servesTable(status, table) && !listener) return status;
  std::string missing;
  for (const std::string& digest : table.secrets)
    if (std::ranges::count(status.secrets, digest) == 0)
      if (const Result<void> copied = copySecret(operation, record, digest, keeper); !copied)
        missing = "a certificate or key was not stored: " + copied.error().message;
  CCTL_CHECK(callKeeper<protocol::Empty>(
      operation, keeper, protocol::IngressPutRequest{status.table, table, listener}));
  CCTL_TRY(status, awaitProxy(operation, keeper));
  if (status.problem.empty()) status.problem = missing;
  return status;
}

Result<IngressStatus> updateKeeperRetrying(Operation& operation, const std::string& keeper) {
  for (int attempt = 1;; ++attempt) {
    Result<IngressStatus> status = updateKeeper(operation, keeper);
    if (status || status.error().code != Code::kConflict || attempt == kMostTablePuts)
      return status;
  }
}

}  // namespace

Result<IngressStatus> statusOfKeeper(Operation& operation, const std::string& keeper) {
  return callKeeper<IngressStatus>(operation, keeper, protocol::IngressRequest{});
}

Result<std::string> storeIngressSecret(Operation& operation, const IngressRecord& record,
                                       const std::string& pem) {
  std::string why = "there is no ingress host";
  for (const auto& reply : forEachOf<protocol::Empty>(
           operation.fleet, record.keepers,
           [&](const std::string& keeper) { return putPem(operation, keeper, pem); })) {
    if (reply) return sha256Hex(pem);
    why = reply.error().message;
  }
  return fail(Code::kUnreachable, "no host has stored the key: {}", why);
}

Result<std::string> fetchIngressSecret(Operation& operation, const IngressRecord& record,
                                       const std::string& digest) {
  Error error{Code::kNotFound, "no host has the key any more"};
  for (const std::string& keeper : record.keepers) {
    auto stored = callKeeper<protocol::StoredSecrets>(
        operation, keeper, protocol::SecretsGetRequest{protocol::kIngressSecrets, digest});
    if (stored && sha256Hex(stored->values[protocol::kPemValue]) == digest)
      return stored->values[protocol::kPemValue];
    if (!stored && stored.error().code != Code::kNotFound && stored.error().code != Code::kCorrupt)
      error = {Code::kUnreachable, "no reachable host has the key: " + stored.error().message};
  }
  return fail(error);
}

std::optional<IngressPush> findKeepersInStep(Operation& operation, const IngressRecord& record,
                                             const std::set<HostName>& current) {
  if (!record.faults.empty() || record.keepers.size() != current.size()) return std::nullopt;
  const protocol::IngressTable table = ingressTableOf(record);
  IngressPush push{record};
  for (const auto& status : forEachOf<IngressStatus>(
           operation.fleet, record.keepers, std::bind_front(statusOfKeeper, std::ref(operation)))) {
    if (!status || !servesTable(*status, table)) return std::nullopt;
    if (const auto listener = listenerUpdate(record, *status); !listener || *listener)
      return std::nullopt;
    if (status->has_proxy) ++push.proxies;
  }
  return push;
}

Result<IngressPush> pushIngress(Operation& operation, const IngressRecord& record,
                                const std::set<HostName>& current) {
  const auto replies = forEachOf<IngressStatus>(
      operation.fleet, record.keepers,
      [&](const std::string& keeper) { return updateKeeperRetrying(operation, keeper); });
  if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
  IngressPush push{};
  std::map<std::string, std::string> faults, former;  // the latter with the digest of their table
  size_t complete = 0;
  for (size_t i = 0; i < replies.size(); ++i) {
    const HostName host(record.keepers[i]);
    const Result<IngressStatus>& reply = replies[i];
    if (!reply &&
        (reply.error().code == Code::kUnreachable || reply.error().code == Code::kTimeout)) {
      push.unreachable.emplace(host, reply.error());
    } else if (!reply || !reply->problem.empty()) {
      faults[host.str()] = reply ? reply->problem : withoutHost(host, reply.error().message);
    } else {
      complete += current.count(host);
      if (reply->has_proxy)
        ++push.proxies;
      else if (!current.contains(host))
        former[host.str()] = reply->table;
    }
  }
  std::set<std::string> emptied;
  for (const auto& [keeper, table] : former)
    if (complete == current.size() &&
        callKeeper<protocol::Empty>(operation, keeper, protocol::IngressPutRequest{table, {}}))
      emptied.insert(keeper);
  const auto note = [&](IngressRecord& stored) {
    stored.faults = faults;
    std::erase_if(stored.keepers, [&](const std::string& one) { return emptied.contains(one); });
    return Result<void>();
  };
  CCTL_TRY(push.record, editIngressRecord(operation.registers, note));
  return push;
}

}  // namespace cctl::ops
