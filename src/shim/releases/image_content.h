// The directory `content` of an installed image, whose files other releases may share.
#pragma once

#include <string>

#include "base/result.h"
#include "base/tree_cursor.h"
#include "model/core/image_layout.h"
#include "shim/releases/release_manifest.h"

namespace cctl::shim {

// In all of these, `dir` is the release's directory.

// Makes `path`, in the tree of attributes, a file that a container reads as `content`.
[[nodiscard]] Result<void> ensureStandIn(const std::string& dir,
                                         const protocol::ReleaseFile& content,
                                         const std::string& path);

// Like ensureStandIn(), for a path that does not exist yet and a file below `content/`. It also
// sets the owner, mode and time of `entry`, with far fewer system calls.
[[nodiscard]] Result<void> createStandIn(TreeCursor& tree, const ImageEntry& entry, uint64_t size);

// Whether a container reads `content`, a file below `content/`, through `path`.
bool isStandInFor(const protocol::ReleaseFile& content, const std::string& path);

// Removes from one directory the files that are not part of the release, because containers would
// see them.
[[nodiscard]] Result<void> removeExtraContent(const ReleaseManifest& release,
                                              const std::string& dir, const ImageEntry& directory);

// Replaces each shared file by a copy, whose attributes may then change.
[[nodiscard]] Result<void> unshareContent(const ReleaseManifest& release, const std::string& dir);

}  // namespace cctl::shim
