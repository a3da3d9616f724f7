// Finds the edits of a manifest that would part a service from its files.
#pragma once

#include "ops/change/wanted.h"
#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// kRefused if a variable such as PGDATA now names an empty directory of a filled volume, or if a
// `shared` path would newly fall outside the backups.
[[nodiscard]] Result<void> checkStorageEdits(Operation& operation, const Planned& planned);

// kRefused if a path of a running service becomes `shared`, and so hides files of this release.
[[nodiscard]] Result<void> checkNewSharedPaths(Operation& operation, const Planned& planned,
                                               const ReleaseInfo& release);

}  // namespace cctl::ops
