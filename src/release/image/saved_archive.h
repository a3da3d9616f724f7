// Finds the wanted image in the output of `docker save`, or in a tar archive of an OCI layout.
#pragma once

#include <string>

#include "base/result.h"
#include "release/image/fetch.h"

namespace cctl::release {

// Returns its name for skopeo. Of several images, it takes the one for the architecture whose tag
// is the version. An OCI layout is unpacked into `layout`, which must be a free path.
[[nodiscard]] Result<std::string> chooseSavedImage(const std::string& archive,
                                                   const std::string& layout,
                                                   const ImageOptions& options);

}  // namespace cctl::release
