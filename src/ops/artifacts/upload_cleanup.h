// Removes what uploads to a master would otherwise leave behind.
#pragma once

#include "model/core/release_info.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Removes the copy that a failed upload has installed on a host, unless the registry has the
// release by now.
[[nodiscard]] Result<void> discardUploadedCopy(Operation& operation, HostConnection& host,
                                               const ServiceName& service, const ReleaseInfo& info);

// For the store of an installed master, which no `release prune` reaches. It keeps the releases of
// the application that were added last, and those in use. The hosts have the others.
[[nodiscard]] Result<void> trimMasterStore(const Operation& operation,
                                           const ServiceName& application);

}  // namespace cctl::ops
