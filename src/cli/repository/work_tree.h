// The git repository that a release is built from. Nothing here changes it.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "base/result.h"
#include "ops/state/commits.h"

namespace cctl::cli {

struct WorkTree {
  std::filesystem::path top{};
  ops::GitCommit head{};
  // These are relative to `top`.
  std::filesystem::path context{};
  std::vector<std::string> skipped{};
  std::vector<std::string> changed{};
  std::vector<std::string> untracked{};
};

// Absolute, and without links. It need not exist.
std::filesystem::path realPathOf(const std::filesystem::path& path);

// Whether `inner` is `outer`, or lies below it. It follows links.
bool liesIn(const std::filesystem::path& inner, const std::filesystem::path& outer);

// The repository around `context`, without the `skipped` directories. kBadInput if there is none.
[[nodiscard]] Result<WorkTree> readWorkTree(const std::filesystem::path& context,
                                            const std::vector<std::string>& skipped,
                                            const CancelToken& cancel);

// Whether both are work trees of one repository, or clones of one origin.
bool isSameProject(const std::filesystem::path& one, const std::filesystem::path& other,
                   const CancelToken& cancel);

bool isFullClone(const WorkTree& tree, const CancelToken& cancel);
// Whether its head is this commit, or has it in its history.
bool descendsFrom(const WorkTree& tree, const std::string& commit, const CancelToken& cancel);
// Whether git shows that this commit descends from its head.
bool isAncestorOf(const WorkTree& tree, const std::string& commit, const CancelToken& cancel);
// False for a shallow clone, which cannot know.
bool lacksCommit(const WorkTree& tree, const std::string& commit, const CancelToken& cancel);

// Writes the committed files, with those of submodules and of Git LFS.
[[nodiscard]] Result<void> exportCommit(const WorkTree& tree, const std::filesystem::path& target,
                                        const CancelToken& cancel);

}  // namespace cctl::cli
