// An image as it is installed on a host.
//
// Its tree lies inside the release, so verifying the release verifies what runs. If the release may
// share its files, the tree has only their attributes (image_mount.h). Otherwise, or if the host
// cannot mount that, the files move into the tree. In both, each file has the image's link count.
#pragma once

#include <string>

#include "base/result.h"
#include "model/core/image_config.h"
#include "shim/releases/release_manifest.h"

namespace cctl::shim {

// Reads the config of the installed image in `dir`. kRefused unless the release is an image for
// this host.
[[nodiscard]] Result<ImageConfig> readInstalledConfig(const ReleaseManifest& release,
                                                      const std::string& dir);

// Builds the tree, or repairs whatever differs from the image's table. It changes nothing else, so
// containers may run meanwhile.
[[nodiscard]] Result<void> ensureImageRoot(const ReleaseManifest& release, const std::string& dir);
bool hasImageRoot(const std::string& dir);

}  // namespace cctl::shim
