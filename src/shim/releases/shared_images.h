// The images that several services share. Each is a directory in ROOT/images, and the release
// directory of each service is a symbolic link to it.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace cctl::shim {

// The name in ROOT/images that the release directory `dir` links to; empty if it is no such link.
std::string sharedImageAt(const std::string& dir);

// Makes the free path `link`, in a service's directory, lead to the image in `dir`. The image moves
// to ROOT/images if it is not there yet, and stays usable at every moment. It fails if a service's
// directory is on another file system.
[[nodiscard]] Result<void> linkSharedImage(const std::string& root, const std::string& dir,
                                           const std::string& link);

// The paths in ROOT/images that no service links to.
std::vector<std::string> orphanImages(const std::string& root);

}  // namespace cctl::shim
