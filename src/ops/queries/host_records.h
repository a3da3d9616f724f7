// Sends the requests of protocol/records.h.
#pragma once

#include "model/core/node_set.h"
#include "ops/core/probe.h"
#include "protocol/records.h"

namespace cctl::ops {

// The hosts that do not answer go to `errors`, except those that have never had a shim.
template <typename Reply, typename Request>
std::map<HostName, Reply> askRecords(Operation& operation, const std::vector<HostName>& hosts,
                                     const Request& request, HostErrors& errors) {
  operation.fleet.begin(hosts, Need::kShim);
  auto replies = forEachOf<Reply>(operation.fleet, hosts, [&](const HostName& name) {
    return askHost<Reply>(operation.fleet, name, request, operation.cancel);
  });
  std::map<HostName, Reply> by_host;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (replies[i])
      by_host.emplace(hosts[i], std::move(*replies[i]));
    else if (replies[i].error().cause != Cause::kShimAbsent)
      errors.emplace(hosts[i], replies[i].error());
  }
  return by_host;
}

// "host[2-3] (unreachable), host4 (REASON)"
inline std::string listHostErrors(const HostErrors& errors) {
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const auto& [host, error] : errors)
    by_reason[error.code == Code::kUnreachable ? "unreachable" : withoutHost(host, error.message)]
        .push_back(host.str());
  std::string text;
  for (const auto& [reason, hosts] : by_reason)
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", foldNodeSet(hosts), reason);
  return text;
}

}  // namespace cctl::ops
