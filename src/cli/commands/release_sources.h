// The sources of releases that a command has besides the store and the hosts.
#pragma once

#include <atomic>

#include "cli/commands/release_add.h"
#include "ops/change/resolve_release.h"

namespace cctl::cli {

// `from` has the options of `deploy`. `context` and `has_added` must outlive the result, which sets
// the latter if `--from` gives the store a new version. An image stays, because it may have come
// from a pipe or a long download.
ops::ReleaseSources releaseSources(Context& context, const SourceOptions& from = {},
                                   std::atomic<bool>* has_added = nullptr);

// Removes that version again if `error` is a refusal, and says so in the result. After another
// failure it stays, so that a repeated command resumes its upload.
Error discardRefusedRelease(const Inventory& inventory, const ServiceName& service,
                            const Version& version, Error error);

}  // namespace cctl::cli
