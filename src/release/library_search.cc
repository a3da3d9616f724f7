#include "release/library_search.h"

#include <algorithm>
#include <filesystem>

#include "base/split.h"
#include "model/core/utf8.h"
#include "release/fit.h"

namespace cctl::release {
namespace {

using Directories = std::set<std::string>;

// Stands for the release's directory. No path of a host starts with it.
constexpr std::string_view kInRelease = "{{release_dir}}";

// Each text with each value in place of $NAME and ${NAME}.
Directories expandLoaderToken(const Directories& texts, const std::string& name,
                              const std::vector<std::string>& values) {
  Directories expanded;
  for (const std::string& value : values)
    for (std::string text : texts) {
      for (const std::string& token : {"${" + name + "}", "$" + name})
        for (size_t at = text.find(token); at != std::string::npos;
             at = text.find(token, at + value.size()))
          text.replace(at, token.size(), value);
      expanded.insert(std::move(text));
    }
  return expanded;
}

// Where a directory of the release is on the host, if a link leads there; else "".
std::string behindHostLink(const std::vector<FileEntry>& files, std::string_view inside) {
  const std::string path =
      std::filesystem::path("./" + std::string(inside) + "/").lexically_normal().string();
  for (size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1)) {
    const std::string prefix = path.substr(0, end);
    const auto file = std::ranges::lower_bound(files, prefix, {}, &FileEntry::path);
    if (file != files.end() && file->path == prefix && file->link_target.starts_with('/'))
      return file->link_target + path.substr(end, path.size() - end - 1);
  }
  return "";
}

// Those of a list such as "/opt/lib:$ORIGIN/../lib" that are outside the release.
Directories hostDirectoriesIn(std::string_view list, const ElfNeeds& elf,
                              const ReleaseInfo& release) {
  Directories entries;
  for (const std::string_view entry : splitAt(list, ":")) entries.emplace(entry);
  const std::string origin =
      fmt::format("{}/{}", kInRelease, std::filesystem::path(elf.path).parent_path().string());
  entries = expandLoaderToken(entries, "ORIGIN", {origin});
  entries = expandLoaderToken(entries, "PLATFORM", {elf.machine});
  entries =
      expandLoaderToken(entries, "LIB", {"lib", "lib64", "lib/" + elf.machine + "-linux-gnu"});
  Directories found;
  for (std::string entry : entries) {
    if (entry.starts_with(kInRelease))
      entry = behindHostLink(release.files, std::string_view(entry).substr(kInRelease.size()));
    if (entry.starts_with('/') && !findBadByte(entry)) found.insert(std::move(entry));
  }
  return found;
}

// Turns "{{ release_dir }}" into "{{release_dir}}".
std::string withoutBlanksInTags(std::string_view text) {
  std::string result;
  bool is_in_tag = false;
  for (const char c : text) {
    if (!is_in_tag || (c != ' ' && c != '\t')) result += c;
    is_in_tag = result.ends_with("{{") || (is_in_tag && !result.ends_with("}}"));
  }
  return result;
}

bool hasTagBesideReleaseDir(std::string_view text) {
  for (size_t at = text.find("{{"); at != std::string_view::npos; at = text.find("{{", at + 2))
    if (!text.substr(at).starts_with(kInRelease)) return true;
  return false;
}

}  // namespace

LibrarySearch::LibrarySearch(const ReleaseInfo& release, const std::string& library_path)
    : has_unknown_directory_(hasTagBesideReleaseDir(withoutBlanksInTags(library_path))) {
  if (release.elf.empty() || has_unknown_directory_) return;
  // A library without RUNPATH also uses the RPATH of whatever loads it, which may be any file.
  Directories inherited;
  for (const ElfNeeds& elf : release.elf)
    if (!elf.has_runpath) inherited.merge(hostDirectoriesIn(elf.run_path, elf, release));
  const std::set<std::string> own = release.ownLibraries();
  // The shim puts the release's lib/ in front.
  const std::string variable =
      fmt::format("{}/lib:{}", kInRelease, withoutBlanksInTags(library_path));
  for (const ElfNeeds& elf : release.elf) {
    Directories directories = hostDirectoriesIn(variable + ":" + elf.run_path, elf, release);
    if (!elf.has_runpath && elf.interpreter.empty())
      directories.insert(inherited.begin(), inherited.end());
    for (const std::string& name : elf.needed)
      if (!own.contains(name) && !name.contains('/'))
        for (const std::string& directory : directories)
          candidates_[{elf.path, name}].insert(fmt::format("{}/{}", directory, name));
  }
}

std::vector<std::string> LibrarySearch::factNames() const {
  std::set<std::string> names;
  for (const auto& [need, paths] : candidates_)
    for (const std::string& path : paths) names.insert("path:" + path);
  return {names.begin(), names.end()};
}

ReleaseInfo LibrarySearch::withoutFound(ReleaseInfo release, const std::set<std::string>& paths,
                                        const std::set<std::string>& in_use) const {
  const auto exists = [&](const std::string& path) { return paths.contains(path); };
  const auto finds = [&](const ElfNeeds& elf, const std::string& name) {
    const auto found = candidates_.find({elf.path, name});
    return found != candidates_.end() && std::ranges::any_of(found->second, exists);
  };
  // The loader takes a program's needs first, and does not search again for a name that it has.
  // So a library gets the names that all its programs in use have. If it has no such program, as a
  // plugin has none, any program may load it.
  std::set<std::string> of_any_program;
  std::map<std::string, std::set<std::string>> of_own_programs;  // by the library's path
  for (const ElfNeeds& program : release.elf) {
    if (program.interpreter.empty()) continue;
    std::set<std::string> loaded;
    for (const std::string& name : program.needed)
      if (finds(program, name)) loaded.insert(name);
    of_any_program.insert(loaded.begin(), loaded.end());
    if (!in_use.contains(program.path)) continue;
    for (const std::string& library : elfFilesInUse(release, {program.path}))
      std::erase_if(of_own_programs.try_emplace(library, loaded).first->second,
                    [&](const std::string& name) { return !loaded.contains(name); });
  }
  for (ElfNeeds& elf : release.elf) {
    const auto own = of_own_programs.find(elf.path);
    const auto& loaded = own != of_own_programs.end() ? own->second : of_any_program;
    std::erase_if(elf.needed, [&](const std::string& name) {
      return has_unknown_directory_ || finds(elf, name) ||
             (elf.interpreter.empty() && loaded.contains(name));
    });
  }
  return release;
}

}  // namespace cctl::release
