// The sources of releases that a command has besides the store and the hosts.
#pragma once

#include <memory>
#include <optional>

#include "cli/commands/release_add.h"
#include "ops/change/resolve_release.h"

namespace cctl::cli {

// What `--from` has done to the store. An image does not count, because it may have come from a
// pipe or a long download.
struct AddedRelease {
  std::optional<ReleaseInfo> info{};  // set if the store has got a new release
  std::shared_ptr<ops::ReleaseSource::Verdict> verdict =
      std::make_shared<ops::ReleaseSource::Verdict>();
};

// `from` has the options of `deploy`. `context` and `outcome` must outlive the result.
ops::ReleaseSources releaseSources(Context& context, const SourceOptions& from = {},
                                   AddedRelease* outcome = nullptr);

// After a deploy that was refused before its push. If its content was refused, the added release is
// removed again, and the result says so. Otherwise it stays, as replaceable. After another failure
// it stays as it is, so that a repeated command resumes its upload.
Error handleRefusedRelease(const Inventory& inventory, const AddedRelease& added, Error error);

}  // namespace cctl::cli
