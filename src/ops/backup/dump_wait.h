// Keeps a migration from queuing behind a dump, where its lock would block all other clients.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Waits while a backup dumps the service, or one that it uses. It waits at most for `most`.
[[nodiscard]] Result<void> awaitDumps(Operation& operation, const Manifest& manifest, Millis most);

}  // namespace cctl::ops
