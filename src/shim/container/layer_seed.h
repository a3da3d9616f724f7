// Passes the files of an instance's earlier containers on to the volumes that now cover them.
// Blocks.
#pragma once

#include <set>

#include "protocol/disks.h"
#include "shim/container/order.h"

namespace cctl::shim {

// Call it once the volumes exist. It happens once, so that a volume stays empty if a restore
// empties it later.
[[nodiscard]] Result<void> seedVolumes(const ContainerOrder& order, uint32_t uid, uint32_t gid);

// Of the containers of an instance such as "blog/0". Without one, those that wait for a volume.
protocol::LayerDatabases layerDatabasesOf(const std::string& root, const std::string& instance);

}  // namespace cctl::shim
