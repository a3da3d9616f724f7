// Keeps strangers away from a container's published ports, as protocol::PeersRequest says.
//
// The filter is attached to the gateway's socket. So it changes no firewall rule, and ends with the
// container.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/fd.h"
#include "protocol/cluster_facts.h"
#include "protocol/generation_spec.h"

namespace cctl::shim {

struct PortFilter {
  std::vector<int> ports{};
  std::vector<std::string> admitted{};  // public addresses; all private ones are admitted
};

[[nodiscard]] Result<void> storePeers(const std::string& root, protocol::PeersRequest peers);
PortFilter portFilterOf(const std::string& root, const protocol::GenerationSpec& spec);

// Attaches the filter if the socket has one of its ports and a public address, and else removes it.
[[nodiscard]] Result<void> applyPortFilter(const PortFilter& filter, const Fd& socket);
// Does so for the sockets of a container that runs. It needs Linux 5.6.
void refilterPorts(const std::string& root, const protocol::GenerationSpec& spec, int holder);
// The ports of a running container that have a filter.
std::vector<int> filteredPorts(const protocol::GenerationSpec& spec, int holder);

}  // namespace cctl::shim
