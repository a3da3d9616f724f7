#include "shim/backup/coverage.h"

#include <algorithm>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/lasting_paths.h"
#include "model/core/sqlite_dump.h"
#include "model/core/utf8.h"
#include "shim/data/entries.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/survey.h"

namespace cctl::shim {
namespace {

std::string gapThroughLinks(const std::string& root, const protocol::GenerationSpec& spec,
                            const protocol::DataInfo& data) {
  if (spec.container) return "";
  const std::vector<std::string> without_data{withoutLinks(root), "/etc",    "/run", "/tmp", "/usr",
                                              "/var/cache",       "/var/log"};
  for (const std::string& link : data.outside_links) {
    const std::string path = "/" + link.substr(0, link.find(" -> "));
    if (isOmitted(*spec.backup, path)) continue;
    const std::string target = withoutLinks(savedDirOf(root, spec) + path);
    if (std::ranges::none_of(
            without_data,
            [&](const std::string& top) { return (target + "/").starts_with(top + "/"); }) &&
        isDirectory(target) && hasAnyFile(target))
      return fmt::format(
          "the snapshot lacks the files behind the link {}; move them back, and mount that disk at "
          "{} if they need the room; {}",
          link, savedDirOf(root, spec), howToOmit(*spec.backup, path));
  }
  return "";
}

}  // namespace

std::string savedDirOf(const std::string& root, const protocol::GenerationSpec& spec) {
  const std::string data = paths::dataDir(root, spec.service, spec.index);
  return spec.backup->volume.empty() ? data : paths::join(data, spec.backup->volume);
}

std::vector<std::string> notesOnLinks(const protocol::GenerationSpec& spec,
                                      const protocol::DataInfo& data) {
  std::vector<std::string> notes;
  for (const std::string& link : data.outside_links) {
    const auto holds_target = [&](const auto& volume) {
      return (link + "/").contains(" -> " + volume.second + "/");
    };
    if (!spec.container || std::ranges::none_of(spec.container->volumes, holds_target))
      notes.push_back(fmt::format(
          "the link {} leads out of the data, and the files there are not saved", link));
  }
  return notes;
}

std::vector<std::string> notesOnUnloadedFiles(const std::string& original,
                                              const std::string& loaded) {
  constexpr size_t kMostNamed = 10;
  std::vector<std::string> names;
  for (const std::string& name : entriesAt(original))
    if (names.size() < kMostNamed && !isTransientFile(name) &&
        hasAnyFile(paths::join(original, name)) && !hasAnyFile(paths::join(loaded, name)))
      names.push_back(printable(name));
  if (names.empty()) return {};
  return {fmt::format("the dump does not bring back these files of {}: {}", original,
                      fmt::join(names, ", "))};
}

std::string howToOmit(const protocol::BackupSpec& backup, const std::string& path) {
  return fmt::format("if that needs no backup, add {} or its directory to `backup.omit`",
                     printable(backup.volume.empty() ? path.substr(1) : backup.volume + path));
}

std::string gapBesideSqlite(const protocol::BackupSpec& backup, const std::string& dir,
                            const DumpScope& scope) {
  const std::string path = findUndumpedFile(backup, dir, scope);
  if (path.empty()) return "";
  return fmt::format("the dump lacks files such as {}{}; {}; {}", dir, printable(path),
                     kInPlaceOfSqliteDump, howToOmit(backup, path));
}

std::string gapOfSnapshot(const std::string& root, const protocol::GenerationSpec& spec,
                          const protocol::DataInfo& data) {
  if (spec.backup->dump.empty()) return gapThroughLinks(root, spec, data);
  if (!isSqliteDump(spec.backup->dump)) return "";
  const std::string dir = withoutLinks(savedDirOf(root, spec));
  const DumpScope scope = scopeByCommand(spec, dir);
  const std::string gap = gapBesideSqlite(*spec.backup, dir, scope);
  // If no database is here, a link may lead to it.
  return gap.empty() && !scope.databases.empty() ? gapThroughLinks(root, spec, data) : gap;
}

}  // namespace cctl::shim
