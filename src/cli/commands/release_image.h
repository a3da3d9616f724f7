// Adds a container image to a store: for `--image`, and for the repository that a manifest names.
#pragma once

#include <memory>
#include <string>

#include "cli/commands/release_add.h"
#include "model/config/inventory.h"
#include "release/image/flatten.h"

namespace cctl::cli {

// What --image would be for this version. Empty if the manifest names no repository.
std::string imageOfManifest(const Inventory& inventory, const ServiceName& service,
                            const Version& version);

struct ListedImage {
  ReleaseInfo release;
  std::shared_ptr<const release::FlatImage> image;
};

// Fetches the image, and lists its files. It only reads `store`.
[[nodiscard]] Result<ListedImage> listImage(Context& context, const release::ReleaseStore& store,
                                            const ServiceName& service, const Version& version,
                                            const SourceOptions& options);

[[nodiscard]] Result<release::AddOutcome> addImage(Context& context,
                                                   const release::ReleaseStore& store,
                                                   const ServiceName& service,
                                                   const Version& version,
                                                   const SourceOptions& options, bool dry_run);

}  // namespace cctl::cli
