// Gives the files of an image's USER to the IDs of `user: auto`, for one container. The installed
// image keeps its owners, because other containers share it.
#pragma once

#include <string>

#include "base/result.h"
#include "shim/os/users.h"

namespace cctl::shim {

// The change of owner that an image's files get. Root's group is never replaced.
struct OwnerChange {
  User from;
  User to;
};

// Covers `tree` with an ID-mapped mount, at a cost that does not depend on its size. An overlay
// accepts that as a layer since Linux 5.19.
[[nodiscard]] Result<void> mountWithOwner(const std::string& tree, const OwnerChange& change);

// For hosts without ID-mapped mounts: changes the owner of each matching file at or below `path`,
// which copies it to the writable layer. It follows no link.
[[nodiscard]] Result<void> changeOwnerBelow(const std::string& path, const OwnerChange& change);

}  // namespace cctl::shim
