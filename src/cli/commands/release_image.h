// Adds a container image to a store: for `--image`, and for the repository that a manifest names.
#pragma once

#include <string>

#include "cli/commands/release_add.h"
#include "model/config/inventory.h"

namespace cctl::cli {

// What --image would be for this version. Empty if the manifest names no repository.
std::string imageOfManifest(const Inventory& inventory, const ServiceName& service,
                            const Version& version);

[[nodiscard]] Result<release::AddOutcome> addImage(Context& context,
                                                   const release::ReleaseStore& store,
                                                   const ServiceName& service,
                                                   const Version& version,
                                                   const SourceOptions& options, bool dry_run);

}  // namespace cctl::cli
