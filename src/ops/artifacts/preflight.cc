#include "ops/artifacts/preflight.h"

#include <algorithm>

#include "model/core/release_tree.h"
#include "ops/artifacts/image_checks.h"
#include "release/requirements.h"

namespace cctl::ops {
namespace {

// Below a link, a shared path would replace files outside the release.
Result<void> checkSharedPaths(const Manifest& manifest, const ReleaseInfo& release) {
  for (const std::string& shared : manifest.shared)
    for (const FileEntry& file : release.files)
      if (shared.starts_with(file.path) && shared[file.path.size()] == '/')
        return fail(Code::kBadInput,
                    "`shared` names {}, but {} is not a directory in {} {}: nothing was changed; "
                    "share {} itself, or make it a directory",
                    shared, file.path, release.service, release.version, file.path);
  return {};
}

std::string describeExecutables(const ReleaseInfo& release) {
  constexpr size_t kMostNamed = 5;
  std::vector<std::string_view> paths;
  for (const FileEntry& file : release.files)
    if (file.isExecutable()) paths.push_back(file.path);
  if (paths.empty()) return "it has no executable file at all; see --executable";
  const bool has_more = paths.size() > kMostNamed;
  paths.resize(std::min(paths.size(), kMostNamed));
  return fmt::format("its executables are {}{}", fmt::join(paths, ", "),
                     has_more ? " and more" : "");
}

Result<void> checkExecutable(const std::string& program, std::string_view key,
                             const ReleaseInfo& release) {
  if (program.starts_with('/') || program.find("{{") != std::string::npos) return {};
  if (release::isLookedUpInPath(release, program)) return {};
  const std::vector<std::string> dangling = danglingLinks(release.files);
  const auto leadsNowhere = [&](const FileEntry& link) {
    return std::binary_search(dangling.begin(), dangling.end(), link.path);
  };
  for (const FileEntry& file : release.files) {
    const bool is_it = file.path == program;
    if (is_it && file.isExecutable()) return {};
    if (is_it && file.isLink() && !leadsNowhere(file)) return {};
    if (file.isLink() && program.starts_with(file.path + "/")) return {};
  }
  std::string advice = adviceOnTopFolder(program, release);
  if (advice.empty()) advice = describeExecutables(release);
  return fail(Code::kBadInput,
              "{} {} has no executable {}, which `{}` names: nothing was changed; {}",
              release.service, release.version, program, key, advice);
}

}  // namespace

std::string adviceOnTopFolder(const std::string& program, const ReleaseInfo& release) {
  if (release.files.empty()) return "";
  const std::string& first = release.files.front().path;
  const std::string top = first.substr(0, first.find('/') + 1);
  const auto is_below_top = [&](const FileEntry& file) { return file.path.starts_with(top); };
  if (top.empty() || !std::ranges::all_of(release.files, is_below_top) ||
      std::ranges::count(release.files, top + program, &FileEntry::path) == 0)
    return "";
  return fmt::format(
      "its files are all below {}, so add that folder itself, or an archive of it with "
      "--strip-components 1",
      top);
}

Result<void> checkProgram(const Manifest& manifest, const ReleaseInfo& release) {
  CCTL_CHECK(checkReleaseKind(manifest, release));
  if (manifest.container) return {};
  CCTL_CHECK(checkSharedPaths(manifest, release));
  return checkExecutable(manifest.run.front().text, "run", release);
}

Result<void> checkHookPrograms(const Manifest& manifest, const ReleaseInfo& release) {
  if (manifest.container) return {};
  if (const auto& hook = manifest.hooks.pre_deploy; hook && !manifest.isTask())
    CCTL_CHECK(checkExecutable(hook->run.front().text, "pre_deploy", release));
  if (const auto& hook = manifest.hooks.post_deploy)
    CCTL_CHECK(checkExecutable(hook->run.front().text, "post_deploy", release));
  return {};
}

}  // namespace cctl::ops
