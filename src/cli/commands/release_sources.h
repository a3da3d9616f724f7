// The sources of releases that a command has besides the store and the hosts.
#pragma once

#include "cli/commands/release_add.h"
#include "ops/change/resolve_release.h"

namespace cctl::cli {

// `from` has the options of `deploy`. `context` must outlive the result.
ops::ReleaseSources releaseSources(Context& context, const SourceOptions& from = {});

}  // namespace cctl::cli
