// What a shim is told about its cluster, and keeps across restarts. Each reply is Empty.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

// The release that the cluster runs. The shim then refuses the changes of older clients.
struct ClusterReleaseRequest {
  std::string release{};
};

// The GenerationSpec::internal_ports of `services` then drop all packets from public addresses,
// except those of `hosts`. That waits until the shim knows an address of each host.
struct PeersRequest {
  std::vector<std::string> services{};
  std::map<std::string, std::vector<std::string>> hosts{};  // each adds to the addresses it has had
};

CCTL_DECLARE_REQUEST(ClusterReleaseRequest);
CCTL_DECLARE_REQUEST(PeersRequest);

}  // namespace cctl::protocol
