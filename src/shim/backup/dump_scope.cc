#include "shim/backup/dump_scope.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <functional>

#include "model/core/lasting_paths.h"
#include "model/core/sqlite_dump.h"
#include "shim/container/layer_scan.h"
#include "shim/os/file_time.h"

namespace cctl::shim {
namespace {

WallTime timeOfFile(const std::string& path, timespec stat::* which) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0) return {};
  return wallTimeOf(info.*which);
}

// The outermost directory around `path` without one of the databases, or else `path`.
std::string entryBeside(const std::set<std::string>& databases, const std::string& path) {
  for (size_t end = path.find('/', 1); end != std::string::npos; end = path.find('/', end + 1)) {
    const std::string dir = path.substr(0, end + 1);
    const auto next = databases.lower_bound(dir);
    if (next == databases.end() || !next->starts_with(dir)) return path.substr(0, end);
  }
  return path;
}

// The stop of a program changes all of its databases, so they are left out.
std::map<std::string, uint64_t> otherFilesChangedSince(const std::string& dir, WallTime time) {
  std::map<std::string, uint64_t> files = filesOfLayer(dir);
  for (const FoundDatabase& one : findDatabases(dir))
    for (const char* suffix : kDatabaseSuffixes) files.erase(one.path + suffix);
  std::erase_if(
      files, [&](const auto& file) { return timeOfFile(dir + file.first, &stat::st_ctim) < time; });
  return files;
}

void addIfNamed(const protocol::GenerationSpec& spec, const std::string& path, DumpScope& scope) {
  for (const std::string& one : {entryBeside(scope.databases, path), path})
    if (dumpNamesFile(spec.backup->dump, spec.env, one)) scope.others.insert(one);
}

void narrowIfAny(std::set<std::string>& paths, const auto& is_wanted) {
  if (std::ranges::any_of(paths, is_wanted)) std::erase_if(paths, std::not_fn(is_wanted));
}

std::set<std::string> namedDatabases(const protocol::GenerationSpec& spec, const std::string& dir) {
  std::set<std::string> databases;
  for (const FoundDatabase& one : findDatabases(dir)) databases.insert(one.path);
  narrowIfAny(databases, [&](const std::string& path) {
    return dumpNamesFile(spec.backup->dump, spec.env, path);
  });
  return databases;
}

}  // namespace

bool DumpScope::covers(const std::string& path) const {
  return databases.contains(path) || others.contains(path) ||
         others.contains(entryBeside(databases, path));
}

DumpScope scopeByCommand(const protocol::GenerationSpec& spec, const std::string& dir) {
  DumpScope scope{namedDatabases(spec, dir)};
  for (const auto& [path, size] : filesOfLayer(dir))
    if (isFileOfData(path, size) && !scope.covers(path)) addIfNamed(spec, path, scope);
  return scope;
}

std::optional<DumpScope> scopeByLoad(const protocol::GenerationSpec& spec,
                                     const std::string& loaded, const LoadOutcome& load,
                                     WallTime taken) {
  const bool is_legible = isSqliteDump(spec.backup->dump);
  const std::set<std::string> written(load.databases.begin(), load.databases.end());
  DumpScope scope{is_legible ? namedDatabases(spec, loaded) : written};
  narrowIfAny(scope.databases, [&](const std::string& path) { return written.contains(path); });
  if (scope.databases.empty()) return std::nullopt;
  for (const auto& [path, size] : otherFilesChangedSince(loaded, load.began)) {
    if (is_legible) {  // what it does not name, the program has written
      addIfNamed(spec, path, scope);
    } else if (isFileOfData(path, size)) {
      // A directory that was rebuilt, such as an index, must not be mixed with an old one.
      const bool is_unpacked = timeOfFile(loaded + path, &stat::st_mtim) < load.began;
      scope.others.insert(is_unpacked ? path : entryBeside(scope.databases, path));
      scope.taken = taken;
    } else {
      scope.others.insert(path);
    }
  }
  return scope;
}

bool isOmitted(const protocol::BackupSpec& backup, const std::string& path) {
  const std::string whole = backup.volume.empty() ? path.substr(1) : backup.volume + path;
  return std::ranges::any_of(backup.omit, [&](const std::string& one) {
    return whole == one || whole.starts_with(one + "/");
  });
}

std::string findUndumpedFile(const protocol::BackupSpec& backup, const std::string& dir,
                             const DumpScope& scope) {
  for (const auto& [path, size] : filesOfLayer(dir))
    if (isFileOfData(path, size) && !scope.covers(path) && !isOmitted(backup, path) &&
        timeOfFile(dir + path, &stat::st_mtim) < scope.taken)
      return path;
  return "";
}

bool isFileOfData(const std::string& path, uint64_t size) {
  return size > 0 && !path.contains("/.") && !isDispensablePath(path) &&
         !isDispensableFile(path.substr(path.rfind('/') + 1), size);
}

}  // namespace cctl::shim
