#include "cli/repository/work_tree.h"

#include "base/file.h"
#include "base/split.h"
#include "base/subprocess.h"
#include "base/temp_dir.h"

namespace cctl::cli {
namespace {

namespace fs = std::filesystem;
using GitWords = std::vector<std::string>;

constexpr std::chrono::hours kLongestExport{1};  // Git LFS may download
constexpr size_t kLargestFileList = 512U << 20U;
constexpr size_t kLargestLfsPointer = 1024;

struct Repository {
  fs::path directory;
  const CancelToken& cancel;
  std::string index{};  // empty: the repository's own

  // The variables of a git hook would name another repository. The user's settings must not change
  // the exported files.
  Result<std::string> git(const GitWords& words, std::string input = "") const {
    SubprocessRequest request{{"env"}, std::move(input), kLargestFileList};
    for (const char* name : {"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_LFS_SKIP_SMUDGE",
                             "GIT_LITERAL_PATHSPECS"})
      request.argv.append_range(GitWords{"-u", name});
    if (!index.empty()) request.argv.push_back("GIT_INDEX_FILE=" + index);
    request.argv.append_range(GitWords{"sh", "-c", R"(umask 022 && exec git "$@")", "sh",
                                       "--no-optional-locks", "-C", directory});
    if (!index.empty())
      for (const char* setting :
           {"core.sparseCheckout=false", "core.splitIndex=false", "core.autocrlf=false",
            "core.symlinks=true", "submodule.recurse=false"})
        request.argv.append_range(GitWords{"-c", setting});
    request.argv.append_range(words);
    CCTL_TRY(SubprocessResult result,
             runSubprocess(request, Deadline::in(kLongestExport), &cancel));
    if (result.exit_status == 0) return std::move(result.out);
    return fail(Code::kBadInput, "git {}: {:.1000}", words.front(),
                result.err.substr(0, result.err.find_last_not_of('\n') + 1));
  }

  // `words` has -z, and ends with a pathspec.
  Result<GitWords> list(GitWords words, const GitWords& skipped) const {
    for (const std::string& path : skipped) words.push_back(":(exclude,literal)" + path);
    CCTL_TRY(const std::string text, git(words));
    const auto entries = splitAt(text, std::string_view("\0", 1));
    return GitWords(entries.begin(), entries.end() - 1);
  }
};

// Without its filter, git silently writes the pointer in place of the content.
Result<void> checkLfsContent(const Repository& repository, const fs::path& target) {
  CCTL_TRY(const GitWords paths,
           repository.list({"ls-files", "-z", "--", ":(attr:filter=lfs)"}, {}));
  for (const std::string& path : paths)
    if (readFile(target / path, kLargestLfsPointer)
            .value_or("")
            .starts_with("version https://git-lfs"))
      return fail(Code::kBadInput,
                  "{} is only a pointer of Git LFS; install git-lfs, and run 'git lfs install && "
                  "git lfs pull'",
                  (repository.directory / path).string());
  return {};
}

WorkTree submoduleOf(const WorkTree& tree, const std::string& path, const std::string& commit) {
  WorkTree inner{.top = tree.top / path, .head = {commit}};
  for (const std::string& one : tree.skipped)
    if (one.starts_with(path + "/")) inner.skipped.push_back(one.substr(path.size() + 1));
  return inner;
}

}  // namespace

fs::path realPathOf(const fs::path& path) {
  std::error_code ignored;
  return fs::weakly_canonical(fs::absolute(path, ignored), ignored);
}

bool liesIn(const fs::path& inner, const fs::path& outer) {
  return (realPathOf(inner) / "").string().starts_with((realPathOf(outer) / "").string());
}

Result<WorkTree> readWorkTree(const fs::path& context, const std::vector<std::string>& skipped,
                              const CancelToken& cancel) {
  const fs::path directory = realPathOf(context);
  if (!isDirectory(directory))
    return fail(
        Code::kBadInput,
        "build.context: {} is not a directory; check the application's repository out there",
        directory.string());
  const Repository around{directory, cancel};
  const auto head = around.git({"log", "-1", "--no-show-signature", ops::kGitCommitFormat});
  if (!head)
    return fail(head.error().code,
                "{} has no git commit to build; commit its files, or run 'clusterctl deploy "
                "SERVICE VERSION --from DIR'\n{}",
                directory.string(), head.error().message);
  CCTL_TRY(const std::string top, around.git({"rev-parse", "--show-toplevel"}));
  WorkTree tree{.top = top.substr(0, top.size() - 1)};
  tree.context = directory.lexically_relative(tree.top);
  tree.head = ops::parseGitCommit(*head);
  for (const std::string& path : skipped)
    if (liesIn(path, tree.top) && !liesIn(directory, path))
      tree.skipped.push_back(realPathOf(path).lexically_relative(tree.top));
  const Repository whole{tree.top, cancel};
  CCTL_TRY(const GitWords entries,
           whole.list({"status", "--porcelain", "-z", "--no-renames", "--untracked-files=normal",
                       "--ignore-submodules=untracked", "--", "."},
                      tree.skipped));
  for (const std::string& entry : entries)
    (entry.starts_with('?') ? tree.untracked : tree.changed).push_back(entry.substr(3));
  return tree;
}

bool isSameProject(const fs::path& one, const fs::path& other, const CancelToken& cancel) {
  const auto agree = [&](const GitWords& words) {
    const std::string answer = Repository{one, cancel}.git(words).value_or("");
    return !answer.empty() && answer == Repository{other, cancel}.git(words).value_or("");
  };
  return agree({"worktree", "list", "--porcelain"}) ||
         agree({"config", "--local", "remote.origin.url"});
}

bool isFullClone(const WorkTree& tree, const CancelToken& cancel) {
  return Repository{tree.top, cancel}.git({"rev-parse", "--is-shallow-repository"}).value_or("") ==
         "false\n";
}

bool lacksCommit(const WorkTree& tree, const std::string& commit, const CancelToken& cancel) {
  return !Repository{tree.top, cancel}.git({"cat-file", "-e", commit}) && isFullClone(tree, cancel);
}

bool descendsFrom(const WorkTree& tree, const std::string& commit, const CancelToken& cancel) {
  return Repository{tree.top, cancel}
      .git({"merge-base", "--is-ancestor", commit, tree.head.id})
      .has_value();
}

bool isAncestorOf(const WorkTree& tree, const std::string& commit, const CancelToken& cancel) {
  return Repository{tree.top, cancel}
      .git({"merge-base", "--is-ancestor", tree.head.id, commit})
      .has_value();
}

// `git archive` would drop submodules, and files with the attribute export-ignore.
Result<void> exportCommit(const WorkTree& tree, const fs::path& target, const CancelToken& cancel) {
  if (!cctl::exists((tree.top / ".git").string()))
    return fail(
        Code::kBadInput,
        "the submodule {} is not checked out; run 'git submodule update --init --recursive'",
        tree.top.string());
  CCTL_TRY(const TempDir scratch, TempDir::create("clusterctl-index"));
  const Repository repository{tree.top, cancel, realPathOf(scratch.path()) / "index"};
  CCTL_CHECK(makeDirs(target));
  CCTL_CHECK(repository.git({"read-tree", tree.head.id}));
  CCTL_TRY(const GitWords entries,
           repository.list({"ls-files", "--stage", "-z", "--", "."}, tree.skipped));
  std::string files;
  for (const std::string& entry : entries) {  // MODE OBJECT STAGE<tab>PATH
    const std::string path = entry.substr(entry.find('\t') + 1);
    if (entry.starts_with("160000 "))
      CCTL_CHECK(exportCommit(submoduleOf(tree, path, std::string(splitAt(entry, " ")[1])),
                              target / path, cancel));
    else
      files += path + '\0';
  }
  CCTL_CHECK(repository.git(
      {"checkout-index", "-z", "--stdin", fmt::format("--prefix={}/", realPathOf(target).string())},
      files));
  return checkLfsContent(repository, target);
}

}  // namespace cctl::cli
