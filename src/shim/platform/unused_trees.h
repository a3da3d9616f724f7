// An image is mounted from a tree with one placeholder for each of its files, which costs as many
// inodes. This removes the trees that no container uses.
#pragma once

#include "shim/host.h"

namespace cctl::shim {

// Removes the trees of images that no generation uses. It is cheap while every tree is mounted, so
// it may be called often.
void removeUnusedImageTrees(Host& host);

}  // namespace cctl::shim
