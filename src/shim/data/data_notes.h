// Remembers which data directory each stateful instance uses. The notes are with the shim's state,
// so they stay when a volume is missing.
#pragma once

#include <string>

#include "base/result.h"
#include "protocol/data_copy.h"

namespace cctl::shim {

bool hasDataNote(const std::string& root, const protocol::InstanceRef& ref);

// Why the instance must not use its present directory. Empty if it may, or has no note.
std::string describeAbsentData(const std::string& root, const protocol::InstanceRef& ref);

// Makes the present directory the instance's own, and creates it if it is missing. It writes only
// if that changes the note.
[[nodiscard]] Result<void> noteData(const std::string& root, const protocol::InstanceRef& ref);

}  // namespace cctl::shim
