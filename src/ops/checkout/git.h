// Asks git which commit local files come from. kNotFound if they are in no repository.
#pragma once

#include <string>

#include "base/cancel.h"
#include "model/config/inventory.h"
#include "ops/state/commits.h"

namespace cctl::ops {

// The commit of the inventory. It counts as modified if a tracked file in its directories has
// changed, or if an untracked file was read.
[[nodiscard]] Result<GitCommit> gitCommitOf(const Inventory& inventory, const CancelToken* cancel);

// The commit of a release's directory or file. If git does not track that path, it is a build
// result, and counts as modified if any tracked file of the repository has changed.
[[nodiscard]] Result<GitCommit> gitCommitOf(const std::string& source, const CancelToken* cancel);

// Whether HEAD is this commit or descends from it. False if git does not know it.
bool gitContains(const Inventory& inventory, const std::string& commit, const CancelToken* cancel);

// Whether git shows that the checkout has not caught up with this commit: a full clone lacks it, or
// it follows HEAD or is part of the upstream branch, and HEAD does not contain it. A commit that
// was checked out here, and that the upstream lacks, has been left on purpose.
bool gitIsBehind(const Inventory& inventory, const std::string& commit, const CancelToken* cancel);

bool gitIsShallow(const Inventory& inventory, const CancelToken* cancel);

// Whether no commit of the checkout has had `path`, which is relative to the inventory. False if
// git cannot tell, as in a shallow clone.
bool gitHasNeverHad(const Inventory& inventory, const std::string& path, const CancelToken* cancel);

// The latest commits that changed the inventory, and then those that changed `path` in it, newest
// first. Empty if git cannot tell, as in a shallow clone.
std::vector<GitCommit> gitLogOf(const Inventory& inventory, const std::string& path,
                                const CancelToken* cancel);

// The contents of the inventory's present files that differed in this commit, by the paths of
// Inventory::files.
using PastContents = std::map<std::string, Result<std::string>>;  // kNotFound: it did not exist
PastContents gitContentsAt(const Inventory& inventory, const std::string& commit,
                           const CancelToken* cancel);

}  // namespace cctl::ops
