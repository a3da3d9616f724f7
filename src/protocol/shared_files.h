// Asks which files an instance has in the host's /tmp, /var/tmp and /dev/shm. A sandbox would hide
// them from it, and its new files from other programs.
#pragma once

#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

struct SharedFilesRequest {
  InstanceRef instance;
};

struct SharedFilesReply {
  std::vector<std::string> paths{};  // a few that its account owns, or that its processes map
};

CCTL_DECLARE_REQUEST(SharedFilesRequest);
CCTL_DECLARE_REPLY(SharedFilesReply);

}  // namespace cctl::protocol
