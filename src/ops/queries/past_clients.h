// Who has used a service, by the records of all hosts.
#pragma once

#include "ops/core/operation.h"
#include "protocol/records.h"

namespace cctl::ops {

struct PastClient {
  std::string kind;  // protocol::kLinkUse, …
  std::string name;
  HostName peer_host{};  // of a direct client, if its address is that of a host
  std::set<HostName> seen_on{};
  uint64_t count = 0;
  WallTime last{};
};

struct RecordGap {
  protocol::TimeSpan span;  // in whole minutes
  std::vector<HostName> hosts{};
};

struct PastClients {
  WallTime since{};
  std::vector<PastClient> clients{};  // the latest first
  std::vector<RecordGap> gaps{};      // the longest first
  HostErrors unknown{};               // hosts whose record could not be read
};

PastClients findPastClients(Operation& operation, const ServiceName& service, WallTime since);

struct HostUses {
  protocol::UsesReply reply;
  std::vector<std::string> addresses{};
};
// Pure. A service is not its own client.
PastClients joinUses(const std::map<HostName, HostUses>& hosts, WallTime since);

// The routes of the service that have served requests throughout the last 15 seconds. Just after
// the start of a proxy's shim, it watches for some seconds.
std::vector<std::string> findBusyRoutes(Operation& operation, const ServiceName& service);

}  // namespace cctl::ops
