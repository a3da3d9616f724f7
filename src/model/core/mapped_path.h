// Relates a path that a core lists to the release that the process ran.
#pragma once

#include <string>
#include <string_view>

namespace cctl {

// The part of `path` inside the installed release, or inside a generation's linked tree. Empty for
// a file of the host. The root is not compared, because the kernel resolves its symbolic links.
std::string pathInRelease(std::string_view path, std::string_view service,
                          std::string_view version);

}  // namespace cctl
