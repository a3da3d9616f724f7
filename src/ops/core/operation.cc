#include "ops/core/operation.h"

#include "model/core/node_set.h"
#include "ops/core/host_errors.h"

namespace cctl::ops {

std::vector<HostName> allHosts(const Inventory& inventory) { return inventory.host_order; }

std::vector<HostConnection*> connectedOf(HostPool& fleet, const std::vector<HostName>& hosts,
                                         HostErrors& errors) {
  std::vector<HostConnection*> connections;
  const auto results = fleet.awaitAll(hosts);
  for (const HostName& host : hosts) {
    const Result<HostConnection*>& result = results.at(host);
    if (result)
      connections.push_back(*result);
    else
      errors.emplace(host, result.error());
  }
  return connections;
}

std::vector<HostConnection*> connectedOf(HostPool& fleet, const std::vector<HostName>& hosts) {
  HostErrors unreachable;
  return connectedOf(fleet, hosts, unreachable);
}

std::vector<HostName> namesOf(const std::vector<HostConnection*>& hosts) {
  std::vector<HostName> names;
  for (const HostConnection* host : hosts) names.push_back(host->name);
  return names;
}

Error describeHostErrors(const HostErrors& errors) {
  return Error{codeOf(countAsAway(errors)), "cannot use " + hostErrorsText(errors)};
}

void warnOfUnreachable(const Operation& operation, const HostName& host,
                       const std::string& effect) {
  if (!operation.reported->isNew(host.str() + effect)) return;
  if (!operation.fleet.isNews(host)) return operation.events.step(host.str(), effect);
  const bool has_advice = effect.find("'clusterctl ") != std::string::npos;
  operation.events.warning(
      host.str(),
      effect + (has_advice ? ""
                           : "; nothing changes there until a master or 'clusterctl sync' "
                             "reaches it"));
}

void warnOfHost(const Operation& operation, const HostName& host, const Error& error,
                const std::string& effect) {
  if (error.code == Code::kUnreachable) return warnOfUnreachable(operation, host, effect);
  operation.warnOnce(host.str(), effect);
}

Result<ConcernedHosts> awaitConcerned(Operation& operation, const std::vector<HostName>& hosts,
                                      size_t may_miss) {
  ConcernedHosts concerned;
  HostErrors errors;
  concerned.connected = connectedOf(operation.fleet, hosts, errors);
  for (const auto& [host, error] : errors)
    if (error.code == Code::kCancelled) return fail(error);
  if (errors.size() > may_miss) {
    const Error error = describeHostErrors(errors);
    const bool is_one = errors.size() == 1;
    return fail(error.code,
                "nothing was changed: {}\nrepair {}, or add --skip-unreachable to go on without {}",
                error.message, is_one ? "that host" : "those hosts", is_one ? "it" : "them");
  }
  for (const auto& [host, error] : errors) {
    warnOfHost(operation, host, error, "skipped: " + error.message);
    concerned.skipped.push_back(host);
  }
  return concerned;
}

Result<std::vector<HostConnection*>> requireHosts(Operation& operation,
                                                  const std::vector<HostName>& hosts) {
  HostErrors errors;
  std::vector<HostConnection*> connected = connectedOf(operation.fleet, hosts, errors);
  if (errors.empty()) return connected;
  const Error error = describeHostErrors(errors);
  return fail(error.code,
              "nothing was changed: {}\nrepair {}; 'clusterctl status' shows what else can be done",
              error.message, errors.size() == 1 ? "that host" : "those hosts");
}

}  // namespace cctl::ops
