// Reads the directories of a tree that a service's user controls.
#pragma once

#include <fcntl.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

// Each step through such a tree is relative to an open directory, and follows no link.
constexpr int kOpenEntry = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;

// Returns at most `limit` names, sorted, without the shim's own, such as an empty home. `path` is
// for messages.
[[nodiscard]] Result<std::vector<std::string>> entriesOf(const Fd& dir, const std::string& path,
                                                         size_t limit = SIZE_MAX);
// Opens the directory `path` below `top`, and follows no link on the way.
[[nodiscard]] Result<Fd> openDirBelow(const Fd& top, std::string_view path);

// entriesOf() by a path; none if it cannot be read.
std::vector<std::string> entriesAt(const std::string& path, size_t limit = SIZE_MAX);

}  // namespace cctl::shim
