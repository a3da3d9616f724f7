#include "ops/queries/debug_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>

namespace cctl::ops {
namespace {

using ReleasePath = std::filesystem::path;

struct DebugCandidate {
  const FileEntry* entry;
  std::string build_id;
};

std::vector<DebugCandidate> filesWithDebugInfo(const ReleaseInfo& release,
                                               const ReadDebugLink& read_link) {
  std::set<std::string> elf;
  for (const ElfNeeds& one : release.elf) elf.insert(one.path);
  std::vector<DebugCandidate> found;
  for (const FileEntry& entry : release.files) {
    const bool is_named_so = entry.path.contains("debug") || entry.path.ends_with(".dbg") ||
                             entry.path.ends_with(".sym");
    if (entry.isLink() || !(is_named_so || elf.contains(entry.path))) continue;
    if (const release::DebugLink link = read_link(entry); link.has_debug_info)
      found.push_back({&entry, link.build_id});
  }
  return found;
}

// Wherever the release keeps a debug file, it goes to a place where gdb looks.
void addDebugFile(const std::string& path, const release::DebugLink& link,
                  const std::vector<DebugCandidate>& candidates, DebugFiles& chosen) {
  for (const auto& [entry, build_id] : candidates) {
    const ReleasePath name = ReleasePath(entry->path).filename();
    if (build_id != link.build_id) continue;
    if (build_id.size() > 2) {
      chosen.files[fmt::format("{}/.build-id/{}/{}.debug", kDebugFileDir, build_id.substr(0, 2),
                               build_id.substr(2))] = entry;
      chosen.has_build_ids = true;
    } else if (name == link.file_name) {
      chosen.files.emplace((ReleasePath(path).parent_path() / ".debug" / name).string(), entry);
    }
  }
}

// The loader knows a library by the link that it has opened, such as libx.so.1 for libx.so.1.2.
void addLinksTo(const ReleaseInfo& release, std::set<std::string>& libraries, DebugFiles& chosen) {
  for (size_t known = 0; std::exchange(known, libraries.size()) != libraries.size();)
    for (const FileEntry& entry : release.files) {
      if (!entry.isLink()) continue;
      const ReleasePath target = ReleasePath(entry.path).parent_path() / entry.link_target;
      if (!libraries.contains(target.lexically_normal().string())) continue;
      libraries.insert(entry.path);
      chosen.files[entry.path] = &entry;
    }
}

}  // namespace

DebugFiles chooseDebugFiles(const ReleaseInfo& release, const std::set<std::string>& mapped,
                            const std::string& program, const ReadDebugLink& read_link) {
  DebugFiles chosen;
  std::set<std::string> libraries;
  std::map<std::string, release::DebugLink> stripped;
  for (const FileEntry& entry : release.files) {
    const std::string& path = entry.path;
    const bool is_used = path == program || mapped.contains(path);
    const bool is_split_dwarf =
        path.ends_with(".dwp") && mapped.contains(path.substr(0, path.size() - 4));
    if (is_used || is_split_dwarf || path.starts_with("lib/") ||
        (path.starts_with("bin/") && !entry.isLink()))
      chosen.files[path] = &entry;
    if (!is_used || entry.isLink()) continue;
    if (path != program) libraries.insert(path);
    if (const release::DebugLink link = read_link(entry); !link.has_debug_info)
      stripped[path] = link;
  }
  const auto candidates =
      stripped.empty() ? std::vector<DebugCandidate>() : filesWithDebugInfo(release, read_link);
  for (const auto& [path, link] : stripped) addDebugFile(path, link, candidates, chosen);
  addLinksTo(release, libraries, chosen);
  std::set<std::string> names;
  for (const std::string& path : libraries) {
    chosen.library_dirs.insert(ReleasePath(path).parent_path().string());
    chosen.has_namesakes |= !names.insert(ReleasePath(path).filename().string()).second;
  }
  return chosen;
}

}  // namespace cctl::ops
