// Asks many shims on behalf of one API request.
#pragma once

#include "ops/queries/instance_past.h"
#include "protocol/traffic.h"
#include "serve/api/handlers.h"

namespace cctl::serve {

constexpr Millis kSurveyPatience{5'000};  // for all hosts together; a scrape times out after 10 s

using SurveyedHosts = std::set<HostName>;

// ask(shim, deadline) for each host that is up, or `only` for some. Hosts that fail or are late are
// omitted.
template <typename Reply, typename Ask>
Result<std::map<HostName, Reply>> surveyHosts(const Call& call, const ClusterSnapshot& snapshot,
                                              const Ask& ask,
                                              const std::optional<SurveyedHosts>& only = {}) {
  std::vector<HostName> hosts;
  for (const auto& [name, host] : snapshot.hosts)
    if (host->state == HostState::kUp && (!only || only->contains(name))) hosts.push_back(name);
  std::map<HostName, Reply> replies;
  if (hosts.empty()) return replies;
  CCTL_TRY(const auto threads, call.takeThreads(hosts.size()));
  SilentSink sink;
  const auto pool = call.api.cluster.borrowHosts(sink, &call.gone);
  pool->begin(hosts, ops::Need::kShim);
  const Deadline deadline = Deadline::in(kSurveyPatience);
  auto results = ops::forEachOf<Reply>(*pool, hosts, [&](const HostName& name) -> Result<Reply> {
    CCTL_TRY(ops::HostConnection * host, pool->await(name));
    return ask(*host->shim, deadline);
  });
  for (size_t i = 0; i < hosts.size(); ++i)
    if (results[i]) replies.emplace(hosts[i], std::move(*results[i]));
  return replies;
}

struct HostsOfPeriod {
  SurveyedHosts had_it{};
  SurveyedHosts unknown{};  // not up, or too late with their answer
};

// The hosts that had one of the target's instances at `since` or later.
inline Result<HostsOfPeriod> hostsSince(const Call& call, const Target& target, WallTime since) {
  const auto ask = [&](ops::ShimClient& shim, Deadline deadline) {
    return shim.call<protocol::LogListReply>(ops::requestForPastOf(target), deadline, &call.gone);
  };
  const auto snapshot = call.api.cluster.model().snapshot();
  CCTL_TRY(const auto replies, surveyHosts<protocol::LogListReply>(call, *snapshot, ask));
  HostsOfPeriod hosts;
  for (const ops::InstanceStay& stay : ops::staysSince(since, target, replies))
    hosts.had_it.insert(stay.where.host);
  for (const auto& [name, host] : snapshot->hosts)
    if (!replies.contains(name)) hosts.unknown.insert(name);
  return hosts;
}

// An older shim answers with an error, and counts nothing.
inline protocol::TrafficReply askTraffic(ops::ShimClient& shim,
                                         const protocol::TrafficRequest& request, Deadline deadline,
                                         const CancelToken& cancel) {
  return shim.call<protocol::TrafficReply>(request, deadline, &cancel)
      .value_or(protocol::TrafficReply());
}

}  // namespace cctl::serve
