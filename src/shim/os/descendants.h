// Walks the tree of processes.
#pragma once

#include <vector>

namespace cctl::shim {

// `roots`, and then all processes below them, in any session. Parents precede their children. The
// walk runs in the event loop, so it ends after a few thousand processes.
std::vector<int> withDescendants(std::vector<int> roots);

// The process, its parent, and so on, up to a child of init.
std::vector<int> withAncestors(int pid);

}  // namespace cctl::shim
