// Makes the record that a lock and the history keep of a change.
#pragma once

#include <set>
#include <string>

#include "ops/core/operation.h"
#include "ops/state/change_record.h"

namespace cctl::ops {

// The record of a change that begins now. All parts of one change share `id`.
ChangeRecord newRecord(const Operation& operation, std::string action, std::string id);

// A long command line without the `--set` options for other services than these. Each service
// records the line, so the records of a large `apply` would grow with the square of its services.
std::string withoutOtherSets(const std::string& command, const std::set<ServiceName>& own);

}  // namespace cctl::ops
