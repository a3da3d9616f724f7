// What an operator must hear before a change touches stateful instances. Pure.
#pragma once

#include "ops/plan/intent.h"

namespace cctl::ops {

// The paths of the host at which a container may keep data. Moves and exports omit them.
std::vector<std::string> writtenMounts(const std::vector<HostMount>& mounts);

// Whether its data directory is meant to last.
bool keepsFiles(const Manifest& manifest);

// Each is empty if there is nothing to say.

// If this process of an application inherits storage, as an earlier process does.
std::string inheritedStorageWarning(const Inventory& inventory, const Manifest& manifest);
// For the removal of a service whose stateful instances have data.
std::string removedDataWarning(const Snapshot& snapshot);

// Names the files, and the lines of the manifest that keep them. `all` is not empty.
std::string layerDatabasesText(const protocol::LayerDatabases& all);
std::string linesToKeep(const protocol::LayerDatabases& all, const Manifest* manifest);

// For StorageUse::named_paths.
std::vector<std::string> storagePathsNamedBy(const Inventory& inventory, const Manifest& manifest);

}  // namespace cctl::ops
