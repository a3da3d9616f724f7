// Mounts the tree of an installed image.
//
// An image that shares its files has two layers. `.attributes` has its names, owners, modes and
// times. Each file there is a hole with an extended attribute, which makes the overlay file system
// read the file of the same path in `content`.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace cctl::shim {

inline constexpr char kMetacopyAttribute[] = "trusted.overlay.metacopy";
inline constexpr char kRedirectAttribute[] = "trusted.overlay.redirect";
// An extended attribute that marks `.attributes` as completely built. A copy without extended
// attributes lacks it, and so is built again.
inline constexpr char kBuiltAttribute[] = "trusted.clusterctl.built";

// The `.attributes` or `.root` of the release in `dir`.
std::string imageTreeOf(const std::string& dir);
bool hasBuiltAttribute(const std::string& tree);

// The overlayfs options that name the image's files as lower layers. They reach `tree` through a
// symbolic link named "image", which the caller provides.
[[nodiscard]] Result<std::string> lowerLayersOf(const std::string& tree);

// The files of `tree` that a container could neither link nor move until their data is copied up.
// The kernel must record where such a file's data is, and takes no path above 256 bytes.
std::vector<std::string> filesWithLongPaths(const std::string& tree);

// Makes the files in imageTreeOf(dir) readable. It changes the mount namespace and the working
// directory, so call it in a child process.
[[nodiscard]] Result<void> revealImageContent(const std::string& dir);

// Whether a trial mount of two such layers works in `scratch`, which it creates and removes.
bool canSeparateAttributes(const std::string& scratch);

}  // namespace cctl::shim
