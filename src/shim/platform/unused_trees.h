// Removes the trees of stand-ins that no container uses, because each takes an inode for every file
// of its image.
#pragma once

#include "shim/host.h"

namespace cctl::shim {

// Removes the trees of images that no generation uses. It is cheap while every tree is mounted, so
// it may be called often.
void removeUnusedImageTrees(Host& host);

}  // namespace cctl::shim
