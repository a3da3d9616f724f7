// Asks about the files that a running container has written where it is about to get volumes.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

struct LayerFilesRequest {
  InstanceRef instance;
  InstanceRef owner;                           // of the data directory that will have the volumes
  std::map<std::string, std::string> volumes;  // the path inside, by name
  bool keeps = false;  // all files at these paths outlast the container, for the volumes
  int generation = 0;  // the running one, which then gets those volumes if it starts again
};

struct LayerPath {
  std::string inside{};
  uint64_t files = 0;
  std::string obstacle{};  // why not all of them can come along
};

struct LayerFilesReply {
  std::vector<LayerPath> paths{};  // only those with files
};

CCTL_DECLARE_REQUEST(LayerFilesRequest);
CCTL_DECLARE_REPLY(LayerFilesReply);

}  // namespace cctl::protocol
