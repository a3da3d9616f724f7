// A cluster whose stored history is beyond each of its bounds. docs/reference/limits.md lists them.
#pragma once

#include "sim/ops/world.h"

namespace cctl::opsim {

// SETTING of `web` and `shop` before their last change.
inline constexpr char kLastOldSetting[] = "old0";

// It runs the same as deployedWorld(), from the same inventory.
const World& oldWorld(bool with_shop);
// Fills the store of an installed master, which has dropped most uploads of `web`.
void fillOldMasterStore(const std::string& directory);

}  // namespace cctl::opsim
