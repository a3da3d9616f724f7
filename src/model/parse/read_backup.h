// `backups` in cluster.yaml, and `backup` in a manifest.
#pragma once

#include "model/config/inventory.h"
#include "model/parse/schema.h"

namespace cctl {

RepositorySettings readRepository(const Node& node, Problems& problems);

// `manifest` must already have its other keys. The loader adds the repository.
void readBackup(MapReader& map, Manifest& manifest);

void checkBackups(const Inventory& inventory, Problems& problems);

}  // namespace cctl
