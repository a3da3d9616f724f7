// Keeps secrets out of a new release, whose files every user of a host can read.
#pragma once

#include "cli/context.h"
#include "release/source_tree.h"

namespace cctl::cli {

// kRefused for a private file of the inventory, unless the version is stored already. Other
// findings are warnings.
[[nodiscard]] Result<void> checkReleaseSecrets(Context& context, release::SourceTree& tree,
                                               bool is_stored, bool is_built);

// Looks only for the inventory's private files, because base images bring many sample keys.
// kRefused for an image that the command has built; otherwise they are warnings.
[[nodiscard]] Result<void> checkImageSecrets(Context& context, const std::vector<FileEntry>& files,
                                             bool is_built);

}  // namespace cctl::cli
