#include "cli/import/this_machine.h"

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <filesystem>

namespace cctl::cli {
namespace {

namespace fs = std::filesystem;

std::optional<std::string> ownVariable(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value != nullptr ? std::optional<std::string>(value) : std::nullopt;
}

compose::LocalPath surveyPath(const std::string& path) {
  using Kind = compose::LocalPath::Kind;
  std::error_code error;
  const fs::file_status top = fs::status(path, error);
  if (top.type() == fs::file_type::not_found) return {};
  const auto is_executable = [](fs::file_status status) {
    return (status.permissions() & fs::perms::owner_exec) != fs::perms::none;
  };
  compose::LocalPath found{Kind::kDirectory};
  if (fs::is_symlink(path, error)) found.link_target = fs::canonical(path, error);
  if (fs::exists(top) && !fs::is_directory(top)) {
    found.kind = Kind::kFile;
    found.files[path] = is_executable(top);
    return found;
  }
  for (fs::recursive_directory_iterator entry(path, error);
       !error && !found.has_more && entry != fs::end(entry); entry.increment(error)) {
    const fs::file_status status = entry->symlink_status(error);
    if (fs::is_directory(status)) continue;
    found.files[entry->path()] = is_executable(status);
    found.has_more = !fs::is_regular_file(status) || found.files.size() > compose::kMostConfigFiles;
  }
  if (error) found.has_more = true;
  return found;
}

std::set<fs::path> someEntriesOf(const fs::path& dir) {
  constexpr size_t kMostEntries = 500;
  std::set<fs::path> entries;
  std::error_code error;
  for (fs::directory_iterator entry(dir, error);
       !error && entry != fs::end(entry) && entries.size() < kMostEntries; entry.increment(error))
    if (!compose::isOneOf(entry->path().filename().string(),
                          ".git .github .venv venv node_modules vendor test tests docs"))
      entries.insert(entry->path());
  return entries;
}

compose::Words smallFilesAt(const compose::Words& skipped, const std::string& top) {
  constexpr size_t kMostVisited = 20'000;
  constexpr size_t kLargestFile = 256U << 10U;
  compose::Words files;
  std::deque<fs::path> paths{top};
  for (size_t i = 0; i < paths.size(); ++i) {
    const fs::path& path = paths[i];
    std::error_code error;
    const auto is_it = [&](const std::string& other) { return fs::equivalent(path, other, error); };
    if (fs::is_regular_file(path, error) && fs::file_size(path, error) <= kLargestFile)
      files.push_back(path);
    else if (paths.size() < kMostVisited && (i == 0 || !fs::is_symlink(path, error)) &&
             std::ranges::none_of(skipped, is_it))
      std::ranges::copy(someEntriesOf(path), std::back_inserter(paths));
  }
  return files;
}

}  // namespace

compose::Machine thisMachine(const FileSource& files, const compose::Words& skipped) {
  std::error_code error;
  return {files, ownVariable, fs::current_path(error), surveyPath,
          std::bind_front(smallFilesAt, skipped)};
}

}  // namespace cctl::cli
