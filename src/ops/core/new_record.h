// Makes the record that a lock and the history keep of a change.
#pragma once

#include <string>

#include "ops/core/operation.h"
#include "ops/state/change_record.h"

namespace cctl::ops {

// The record of a change that begins now. All parts of one change share `id`.
ChangeRecord newRecord(const Operation& operation, std::string action, std::string id);

}  // namespace cctl::ops
