// Finds out what takes the room on a file system.
#pragma once

#include "protocol/disks.h"

namespace cctl::shim {

// Counts what clusterctl keeps or mounts on the file system of `path`, or of ROOT if that is empty.
// It blocks for some seconds.
protocol::DiskRoom measureRoom(const std::string& root, const std::string& path);

}  // namespace cctl::shim
