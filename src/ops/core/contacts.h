// Decides which hosts a command contacts. While a leader runs, those are the registry's members,
// the hosts that the command awaits, and the hosts for which the leader cannot vouch. Once a
// question goes unanswered, they are all hosts, for the rest of the command.
#pragma once

#include "ops/core/operation.h"
#include "protocol/watch.h"

namespace cctl::ops {

// Begins the hosts that a change of these services concerns: those with instances, and those whose
// alerts or views differ from the inventory's.
void connectForChange(Operation& operation, const std::vector<ServiceName>& services, Need need);

// Begins and returns the hosts that may have instances of these services, orphans included.
std::vector<HostName> connectForStatus(Operation& operation,
                                       const std::vector<ServiceName>& services);

// The hosts to which the command itself must push. All others have the current endpoints of these
// services when it returns, and their views show them.
std::vector<HostName> hostsToPush(Operation& operation, const std::vector<ServiceName>& services);

// The hosts to which a leader pushes the endpoints of the service. Empty without a leader.
std::set<HostName> hostsServedByLeader(Operation& operation, const ServiceName& service);

// The hosts with a view of the service that the command itself must check.
std::set<HostName> viewHostsToCheck(Operation& operation, const ServiceName& service);

std::vector<HostName> inUseAmong(const HostPool& pool, const std::set<HostName>& hosts);
bool reliesOnLeader(const HostPool& pool);

// Through a member of the registry. It sets the question's ID.
[[nodiscard]] Result<protocol::LeaderAnswer> sendToLeader(Operation& operation,
                                                          protocol::LeaderQuestion question,
                                                          const CancelToken* cancel = nullptr);

// A leader answers only if it has the same.
std::string clusterDigest(const Inventory& inventory);

}  // namespace cctl::ops
