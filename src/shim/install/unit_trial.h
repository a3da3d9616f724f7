// Finds out whether systemd may start the shim as root, before a working shim is stopped for that.
#pragma once

#include <string>

#include "base/result.h"

namespace cctl::shim {

// Runs `binary`, a file of ROOT/shim/bin, in a transient unit. Like the shim's own unit, that one
// names it by a link in ROOT/shim.
[[nodiscard]] Result<void> tryStartAsUnit(const std::string& root, const std::string& binary);

// A clause that says how to label the shim. Empty unless SELinux is enforcing.
std::string selinuxAdvice(const std::string& root);

}  // namespace cctl::shim
