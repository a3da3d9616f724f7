#include "ops/queries/short_connections.h"

#include <algorithm>
#include <utility>

namespace cctl::ops {
namespace {

using protocol::ConnectionEnds;

std::string endOf(const std::string& address, int port) {
  return !address.contains(':') ? fmt::format("{}:{}", address, port)
                                : fmt::format("[{}]:{}", address, port);
}

// Of an end that this host has listed. Empty if no host has that address.
HostName hostOfEnd(const Traces& traces, const HostName& lister, const std::string& end) {
  const auto has_it = [address = addressOfEnd(end)](const HostTraces& host) {
    return std::ranges::count(host.addresses, address) > 0;
  };
  if (isLoopbackEnd(end) || has_it(traces.at(lister))) return lister;
  for (const auto& [name, host] : traces)
    if (has_it(host)) return name;
  return {};
}

// Nullopt if it may be a check, or if its instance has ended.
std::optional<Client> clientOfTrace(const ServiceName& service, const Traces& traces,
                                    const HostName& lister, const ConnectionEnds& ends) {
  Client client;
  client.is_short = true;
  client.peer_address = addressOfEnd(ends.client);
  client.host = hostOfEnd(traces, lister, ends.client);
  client.server = hostOfEnd(traces, lister, ends.server);
  if (client.server.empty()) client.server = lister;
  const auto& served = traces.at(client.server).reply;
  if (!served || (!client.host.empty() && !traces.at(client.host).reply)) return std::nullopt;
  const auto port = std::ranges::find_if(served->ports, [&](const protocol::ServedPort& one) {
    return ends.server.ends_with(fmt::format(":{}", one.number));
  });
  if (port == served->ports.end() || (port->is_checked_by_command && client.host == client.server))
    return std::nullopt;
  client.instance = InstanceId{service, port->index}.text();
  client.port = port->name;
  return client;
}

}  // namespace

std::vector<std::string> servedAddresses(const Traces& traces) {
  std::vector<std::string> served;
  for (const auto& [name, host] : traces)
    if (host.reply && !host.addresses.empty())
      for (const protocol::ServedPort& port : host.reply->ports)
        served.push_back(endOf(host.addresses.front(), port.number));
  return served;
}

std::vector<Client> ShortConnections::take(const Traces& traces) {
  const auto key_of = [](const HostName& lister, const ConnectionEnds& ends) {
    return Key(isLoopbackEnd(ends.server) ? lister : HostName(), ends);
  };
  std::map<Key, Client> due = std::exchange(pending_, {});
  const std::set<Key> before = std::exchange(listed_, {});
  for (const auto& [name, host] : traces) {
    if (!host.reply) continue;
    for (const ConnectionEnds& ends : host.reply->open) listed_.insert(key_of(name, ends));
    for (const ConnectionEnds& ends : host.reply->checks) {
      listed_.insert(key_of(name, ends));
      due.erase(key_of(name, ends));
    }
  }
  for (const auto& [name, host] : traces) {
    if (!host.reply) continue;
    for (const ConnectionEnds& ends : host.reply->ended) {
      const Key key = key_of(name, ends);
      if (!listed_.insert(key).second || before.contains(key) || !answered_.contains(name))
        continue;
      if (auto client = clientOfTrace(service_, traces, name, ends))
        pending_.emplace(key, std::move(*client));
    }
  }
  answered_.clear();
  for (const auto& [name, host] : traces)
    if (host.reply) answered_.insert(name);
  std::vector<Client> clients;
  for (auto& [key, client] : due)
    if (client.host.empty() || traces.at(client.host).reply) clients.push_back(std::move(client));
  return clients;
}

}  // namespace cctl::ops
