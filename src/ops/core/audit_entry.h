// Records a command in the audit.
#pragma once

#include <string>

#include "ops/core/operation.h"
#include "ops/state/audit.h"

namespace cctl::ops {

// `action` is such as "token add", and `detail` says what the command line alone does not.
[[nodiscard]] Result<void> recordInAudit(Operation& operation, AuditChain chain, std::string action,
                                         std::string detail);

// The same for a command that goes on without its entry, and warns. An operator has root anyway,
// and may be repairing the registry.
void tryToRecordInAudit(Operation& operation, AuditChain chain, std::string action,
                        std::string detail);

// The same for a command that also works before the cluster has a registry. It then records
// nothing, because a write would create one.
void recordInAuditIfInUse(Operation& operation, std::string action, std::string detail);

}  // namespace cctl::ops
