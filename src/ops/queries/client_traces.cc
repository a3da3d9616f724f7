#include "ops/queries/client_traces.h"

#include "ops/core/operation.h"
#include "ops/core/probe.h"

namespace cctl::ops {

std::vector<Watcher> findWatchers(Operation& operation, const ServiceName& service,
                                  const std::vector<HostConnection*>& hosts, HostErrors& unknown) {
  const std::vector<HostName> asked = namesOf(hosts);
  const auto replies =
      forEachOf<protocol::WatchersReply>(operation.fleet, asked, [&](const HostName& host) {
        return askHost<protocol::WatchersReply>(
            operation.fleet, host, protocol::WatchersRequest{service.str()}, operation.cancel);
      });
  const Inventory& inventory = operation.inventory();
  std::vector<Watcher> watchers;
  for (size_t i = 0; i < asked.size(); ++i) {
    if (!replies[i]) {
      unknown.emplace(asked[i], replies[i].error());
      continue;
    }
    for (const protocol::NamingWatcher& one : replies[i]->watchers) {
      Watcher watcher{{asked[i], one.pid, one.command, std::nullopt}, one.only_looked_up};
      if (one.instance)
        watcher.as = InstanceId{ServiceName(one.instance->service), one.instance->index};
      if (!watcher.as ||
          inventory.applicationOf(watcher.as->service) != inventory.applicationOf(service))
        watchers.push_back(std::move(watcher));
    }
  }
  return watchers;
}

// The first request finds the ports, and makes every shim note its checks before the baseline.
TraceReader::TraceReader(Operation& operation, const ServiceName& service,
                         const std::vector<HostConnection*>& hosts)
    : operation_(operation), service_(service), asked_(namesOf(hosts)), connections_(service) {
  for (const HostConnection* host : hosts) {
    std::vector<std::string>& addresses = traces_[host->name].addresses = {host->published_address};
    addresses.append_range(host->hello.addresses);
  }
  ask();
}

void TraceReader::ask() {
  const protocol::TracesRequest request{service_.str(), {served_.begin(), served_.end()}};
  auto replies =
      forEachOf<protocol::TracesReply>(operation_.fleet, asked_, [&](const HostName& host) {
        return askHost<protocol::TracesReply>(operation_.fleet, host, request, operation_.cancel);
      });
  for (size_t i = 0; i < asked_.size(); ++i)
    traces_[asked_[i]].reply = replies[i] ? std::optional(std::move(*replies[i])) : std::nullopt;
  for (std::string& address : servedAddresses(traces_)) served_.insert(std::move(address));
}

std::vector<Client> TraceReader::look() {
  ask();
  return connections_.take(traces_);
}

}  // namespace cctl::ops
