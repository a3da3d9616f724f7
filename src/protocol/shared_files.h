// Asks which files an instance has in the host's /tmp, /var/tmp and /dev/shm. A sandbox would hide
// them from it, and its new files from other programs. It also checks the sources of new mounts.
#pragma once

#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

struct SharedFilesRequest {
  InstanceRef instance;
  std::vector<std::string> mounted{};  // the sources of its new mounts, which hide nothing
};

struct SharedFilesReply {
  std::vector<std::string> paths{};  // a few that it owns, maps, connects to, or names as a socket
  std::vector<std::string> missing{};  // those of `mounted` that the host lacks
};

CCTL_DECLARE_REQUEST(SharedFilesRequest);
CCTL_DECLARE_REPLY(SharedFilesReply);

}  // namespace cctl::protocol
