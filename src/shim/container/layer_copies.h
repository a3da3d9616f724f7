// The databases that are set aside when a writable layer is discarded. Each copy is a directory
// named START_SPEC_RANDOM, which has them under their paths in the container. Blocks.
#pragma once

#include <string>

#include "base/result.h"
#include "shim/container/layer_note.h"
#include "shim/container/order.h"
#include "shim/decide/layer_bounds.h"

namespace cctl::shim {

// `dir` is that of a container that has ended. It may be removed once this has succeeded.
[[nodiscard]] Result<void> setDatabasesAside(const std::string& root, const std::string& dir);

// The path of the owner's newest copy; empty if it has none.
std::string newestLayerCopy(const std::string& root, const std::string& owner);
// LayerNote::spec of that copy.
std::string specOfLayerCopy(const std::string& copy);

// With the oldest first. Their names are paths.
std::vector<LayerCopy> layerCopiesOf(const std::string& root, const std::string& owner);

}  // namespace cctl::shim
