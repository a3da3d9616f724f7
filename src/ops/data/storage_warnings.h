// What an operator must hear before a change touches stateful instances. Pure.
#pragma once

#include "ops/plan/intent.h"

namespace cctl::ops {

// The paths of the host at which a container may keep data. Moves and exports omit them.
std::vector<std::string> writtenMounts(const std::vector<HostMount>& mounts);

// Whether its data directory is meant to last.
bool keepsFiles(const Manifest& manifest);

// Each of these warnings is empty if it does not apply.

// Warns if two processes of an application inherit the same storage keys, and so get separate
// files.
std::string inheritedStorageWarning(const Inventory& inventory, const Manifest& manifest);
// For the removal of a service whose stateful instances have data.
std::string removedDataWarning(const Snapshot& snapshot);

// Names the files, and the lines of the manifest that keep them. `all` is not empty.
std::string layerDatabasesText(const protocol::LayerDatabases& all);
std::string linesToKeep(const protocol::LayerDatabases& all, const Manifest* manifest);

// For StorageUse::named_paths.
std::vector<std::string> storagePathsNamedBy(const Inventory& inventory, const Manifest& manifest);

// Its manifest does not say whether the files in its data directory matter. This also holds
// for a spec with the defaults of 0.11.0, because stopping first changes no process that runs.
bool mayHideState(const Manifest& manifest);

}  // namespace cctl::ops
