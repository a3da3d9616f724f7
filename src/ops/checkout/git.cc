#include "ops/checkout/git.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <sstream>

#include "base/file.h"
#include "base/subprocess.h"

namespace cctl::ops {
namespace {

constexpr Millis kGitTimeout{60'000};

struct Git {
  std::filesystem::path directory;
  const CancelToken* cancel;

  // Runs git, and returns its output. kFailed if git exits with an error.
  Result<std::string> run(const std::vector<std::string>& arguments) const {
    SubprocessRequest request;
    request.argv = {"git", "--no-optional-locks", "--literal-pathspecs", "-C", directory.string()};
    request.argv.append_range(arguments);
    CCTL_TRY(SubprocessResult result, runSubprocess(request, Deadline::in(kGitTimeout), cancel));
    if (result.exit_status == 0) return std::move(result.out);
    return fail(Code::kFailed, "git {}: {}", arguments.front(),
                result.err.substr(0, result.err.find('\n')));
  }

  Result<bool> tracks(std::vector<std::string> paths) const {
    paths.insert(paths.begin(), {"ls-files", "--error-unmatch", "--"});
    const Result<std::string> listed = run(paths);
    if (!listed && listed.error().code != Code::kFailed) return fail(listed.error());
    return listed.has_value();
  }

  Result<bool> hasChanges(std::vector<std::string> options) const {
    options.insert(options.begin(), {"status", "--porcelain"});
    return run(options).transform([](const std::string& lines) { return !lines.empty(); });
  }

  // The checked-out commit. Outside a repository, it fails without running git.
  Result<GitCommit> head() const {
    for (std::filesystem::path at = directory; at.empty() || !cctl::exists((at / ".git").string());
         at = at.parent_path())
      if (at == at.parent_path()) return fail(Code::kNotFound, "it is not in a git repository");
    return run({"log", "-1", "--no-show-signature", kGitCommitFormat}).transform(parseGitCommit);
  }
};

// The absolute path without symbolic links. Empty if it does not exist.
std::filesystem::path resolvedPath(const std::string& path) {
  std::error_code error;
  return std::filesystem::canonical(path.empty() ? "." : path, error);
}

// Runs git on `path` in each directory of the inventory. A failure gives no output.
std::istringstream gitOutputFor(const Git& git, std::vector<std::string> words,
                                const Inventory& inventory, const std::string& path = "") {
  words.emplace_back("--");
  for (const std::string& directory : inventory.directories)
    words.push_back(resolvedPath(directory) / path);
  return std::istringstream(git.run(words).value_or(""));
}

}  // namespace

Result<GitCommit> gitCommitOf(const Inventory& inventory, const CancelToken* cancel) {
  CCTL_TRY(GitCommit commit, (Git{resolvedPath(inventory.directory), cancel}.head()));
  for (const std::string& directory : inventory.directories) {
    const Git git{resolvedPath(directory), cancel};
    std::vector<std::string> files;
    for (const std::string& file : inventory.files)
      if (std::string path = resolvedPath(file).string();
          path.starts_with(git.directory.string() + "/"))
        files.push_back(std::move(path));
    CCTL_TRY(const bool is_tracked, git.tracks(files));
    CCTL_TRY(const bool has_changes,
             is_tracked ? git.hasChanges({"--untracked-files=no", "--", "."}) : true);
    commit.uncommitted |= has_changes;
  }
  return commit;
}

Result<GitCommit> gitCommitOf(const std::string& source, const CancelToken* cancel) {
  const std::filesystem::path path = resolvedPath(source);
  const Git git{isDirectory(source) ? path : path.parent_path(), cancel};
  CCTL_TRY(GitCommit commit, git.head());
  CCTL_TRY(const bool is_tracked, git.tracks({path.string()}));
  CCTL_TRY(commit.uncommitted,
           is_tracked ? git.hasChanges({"--untracked-files=normal", "--", path.string()})
                      : git.hasChanges({"--untracked-files=no"}));
  return commit;
}

bool gitContains(const Inventory& inventory, const std::string& commit, const CancelToken* cancel) {
  const Git git{resolvedPath(inventory.directory), cancel};
  if (commit.find_first_not_of("0123456789abcdef") != std::string::npos) return false;
  if (git.run({"merge-base", "--is-ancestor", commit, "HEAD"})) return true;
  // The oldest commits of a shallow clone still name their parents in the raw format.
  return gitIsShallow(inventory, cancel) &&
         git.run({"rev-list", "--format=raw", "--max-parents=0", "HEAD", "--"})
             .value_or("")
             .contains(fmt::format("\nparent {}\n", commit));
}

bool gitIsBehind(const Inventory& inventory, const std::string& commit, const CancelToken* cancel) {
  const Git git{resolvedPath(inventory.directory), cancel};
  const auto precedes = [&](const std::string& earlier, const std::string& later) {
    return git.run({"merge-base", "--is-ancestor", earlier, later}).has_value();
  };
  if (commit.empty() || commit.find_first_not_of("0123456789abcdef") != std::string::npos ||
      git.run({"rev-parse", "--is-shallow-repository"}).value_or("") != "false\n" ||
      precedes(commit, "HEAD"))
    return false;
  if (!git.run({"cat-file", "-e", commit}) || precedes(commit, "@{upstream}")) return true;
  if (!precedes("HEAD", commit)) return false;
  // A detached HEAD has no upstream, so every remote branch stands in for it.
  const bool is_shared =
      !git.run({"rev-parse", "--verify", "--quiet", "@{upstream}"}) &&
      !git.run({"branch", "--remotes", "--contains", commit}).value_or("").empty();
  return is_shared || !git.run({"reflog", "--format=%H", "HEAD"}).value_or("").contains(commit);
}

bool gitIsShallow(const Inventory& inventory, const CancelToken* cancel) {
  return Git{resolvedPath(inventory.directory), cancel}
             .run({"rev-parse", "--is-shallow-repository"})
             .value_or("") == "true\n";
}

bool gitHasNeverHad(const Inventory& inventory, const std::string& path,
                    const CancelToken* cancel) {
  const Git git{resolvedPath(inventory.directory), cancel};
  return !gitIsShallow(inventory, cancel) &&
         git.run({"rev-list", "-1", "--full-history", "HEAD", "--", path}).value_or("?").empty();
}

std::vector<GitCommit> gitLogOf(const Inventory& inventory, const std::string& path,
                                const CancelToken* cancel) {
  const Git git{resolvedPath(inventory.directory), cancel};
  std::vector<GitCommit> log;
  if (git.directory.empty() || gitIsShallow(inventory, cancel)) return log;
  for (const std::string& part : {std::string(), path}) {
    auto lines = gitOutputFor(
        git, {"rev-list", "-20", "--full-history", "--date-order", "--timestamp", "HEAD"},
        inventory, part);
    int64_t seconds = 0;
    for (std::string id; lines >> seconds >> id;)
      if (std::ranges::count(log, id, &GitCommit::id) == 0)
        log.push_back({id, WallTime(std::chrono::seconds(seconds))});
  }
  return log;
}

PastContents gitContentsAt(const Inventory& inventory, const std::string& commit,
                           const CancelToken* cancel) {
  const Git git{resolvedPath(inventory.directory), cancel};
  std::string top = git.run({"rev-parse", "--show-toplevel"}).value_or("");
  if (top.ends_with('\n')) top.pop_back();
  const auto names_in = [&](std::vector<std::string> words) {
    std::set<std::string> names;
    auto output = gitOutputFor(git, std::move(words), inventory);
    for (std::string name; std::getline(output, name, '\0');) names.insert(name);
    return names;
  };
  const auto existing = names_in({"ls-tree", "-r", "--name-only", "--full-name", "-z", commit});
  const auto changed = names_in({"diff-index", "--name-only", "-z", commit});
  PastContents contents;
  for (const std::string& file : inventory.files)
    if (const std::string name = resolvedPath(file).lexically_relative(top);
        !existing.contains(name))
      contents[file] = fail(Code::kNotFound, "{} is not in {}", name, commit);
    else if (changed.contains(name))
      contents[file] = git.run({"cat-file", "blob", fmt::format("{}:{}", commit, name)});
  return contents;
}

}  // namespace cctl::ops
