// What runs, as the shims of the hosts say now.
#pragma once

#include "model/plan/plan.h"
#include "ops/core/operation.h"
#include "ops/core/render.h"
#include "ops/core/snapshot.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {

struct HostReport {
  protocol::HostStatus status;
  std::vector<protocol::InstanceStatus> instances;
  std::string address{};  // to publish for the host; empty: unknown
  std::string shim_version{};
};

// ask(host), and once more when its shim was killed, or gave way to a newer one, while it was
// asked.
template <typename T, typename Ask>
[[nodiscard]] Result<T> atHost(HostPool& fleet, const HostName& name, const Ask& ask) {
  CCTL_TRY(HostConnection * host, fleet.await(name));
  Result<T> answer = ask(*host);
  if (answer || answer.error().code != Code::kUnreachable || !host->shim->failure()) return answer;
  CCTL_TRY(HostConnection * again, fleet.await(name));
  return again == host ? answer : ask(*again);
}

// The same for one request that the shim answers at once.
template <typename Reply = protocol::Empty, typename Request>
[[nodiscard]] Result<Reply> askHost(HostPool& fleet, const HostName& name, const Request& request,
                                    const CancelToken* cancel = nullptr) {
  return atHost<Reply>(fleet, name, [&](HostConnection& host) {
    return host.shim->call<Reply>(request, Deadline::in(kRequestTimeout), cancel);
  });
}

// kNotFound always comes from the shim: a host without one is unreachable.
template <typename Reply = protocol::Empty, typename Request>
Result<Reply> askKeeper(Operation& operation, const HostName& name, const Request& request) {
  if (operation.inventory().findHost(name) == nullptr)
    return fail(Code::kUnreachable, "{} is not in the inventory", name);
  operation.fleet.begin({name}, Need::kShim);
  if (const auto host = operation.fleet.await(name); !host && host.error().code == Code::kNotFound)
    return fail(Error{Code::kUnreachable, host.error().message});
  return askHost<Reply>(operation.fleet, name, request);
}

// What a CommandSnapshot has of the hosts.
struct HostAnswers {
  std::string service;  // that the reports are about; empty: all
  std::map<HostName, Result<HostReport>> reports;
  std::map<std::pair<Placed, int>, protocol::GenerationSpec> generations;
  std::map<std::pair<ServiceName, HostName>, protocol::StoredSecrets> secrets;
};

// Every instance that the shim knows; of one service, or of all when `service` is empty.
[[nodiscard]] Result<HostReport> probeHostStatus(HostConnection& host, const std::string& service,
                                                 const CancelToken* cancel);
[[nodiscard]] Result<HostReport> reportOf(HostPool& fleet, const HostName& name,
                                          const std::string& service, const CancelToken* cancel);

// The same of many hosts at once.
std::map<HostName, Result<HostReport>> probeHosts(HostPool& fleet,
                                                  const std::vector<HostName>& hosts,
                                                  const std::string& service,
                                                  const CancelToken* cancel);
std::map<HostName, Result<HostReport>> probeAll(Operation& operation,
                                                const std::vector<HostConnection*>& hosts,
                                                const std::string& service);

// What each host says of its instances, of those that answer.
using Statuses = std::map<HostName, std::vector<protocol::InstanceStatus>>;
Statuses statusesOf(Operation& operation, const std::vector<HostConnection*>& hosts);
std::vector<protocol::InstanceStatus> ofService(const std::vector<protocol::InstanceStatus>& all,
                                                const ServiceName& service);

// Generation 0 is the current one.
[[nodiscard]] Result<protocol::GenerationSpec> generationOn(Operation& operation,
                                                            const Placed& where, int generation);

// For how long the generation has been ready, by its host's clock; nullopt if it is not, or if the
// host does not answer. A shim that reports an error, such as a full disk, may still have started
// it.
std::optional<Millis> readyFor(HostPool& fleet, const Placed& where, int generation = 0);

// Adds to each current generation how it differs from a rendering of `setting`.
[[nodiscard]] Result<void> compareWithToday(Operation& operation, const RunSetting& setting,
                                            const EndpointsByService& endpoints,
                                            std::vector<ObservedInstance>& generations);

}  // namespace cctl::ops
