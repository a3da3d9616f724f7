#include "release/needs.h"

#include <algorithm>
#include <filesystem>
#include <map>

#include "model/core/image_layout.h"
#include "model/core/release_tree.h"

namespace cctl::release {
namespace {

// More of one kind are counted, not listed.
constexpr size_t kMaxOfAKind = 3;

bool isMusl(const ElfNeeds& elf) {
  return elf.interpreter.find("/ld-musl-") != std::string::npos ||
         std::any_of(elf.needed.begin(), elf.needed.end(),
                     [](const std::string& name) { return name.starts_with("libc.musl-"); });
}

Result<void> checkOneMachine(const std::vector<ElfNeeds>& all) {
  for (const ElfNeeds& elf : all)
    if (elf.machine != all.front().machine)
      return fail(Code::kBadInput,
                  "{} is for {} and {} is for {}: a release is for one kind of machine; make one "
                  "release for each",
                  all.front().path, all.front().machine, elf.path, elf.machine);
  return {};
}

Result<void> checkOneLibc(const std::vector<ElfNeeds>& all) {
  const auto musl = std::find_if(all.begin(), all.end(), isMusl);
  const auto glibc =
      std::find_if(all.begin(), all.end(), [](const ElfNeeds& elf) { return !elf.glibc.empty(); });
  if (musl == all.end() || glibc == all.end()) return {};
  return fail(Code::kBadInput,
              "{} is built for musl libc and {} for glibc: no process can hold both; build them "
              "alike",
              musl->path, glibc->path);
}

void addNeeds(const ElfNeeds& elf, const std::set<std::string>& own, ReleaseNeeds& needs) {
  if (compareDotted(needs.glibc, elf.glibc) < 0) needs.glibc = elf.glibc;
  if (elf.interpreter.starts_with('/')) needs.interpreters.insert(elf.interpreter);
  if (isMusl(elf)) needs.musl = true;
  for (const std::string& name : elf.needed)
    if (!own.contains(name)) needs.libraries.insert(name);
}

// One line for each of the first few, one for the rest.
void addFew(const std::vector<std::string>& lines, std::string_view what,
            std::vector<std::string>& warnings) {
  const size_t shown = lines.size() > kMaxOfAKind + 1 ? kMaxOfAKind : lines.size();
  warnings.insert(warnings.end(), lines.begin(), lines.begin() + static_cast<ptrdiff_t>(shown));
  if (shown < lines.size())
    warnings.push_back(fmt::format("{} more {}", lines.size() - shown, what));
}

ReleaseNeeds needsOfPrograms(const ReleaseInfo& release) {
  ReleaseNeeds needs;
  if (release.elf.empty()) return needs;
  const std::set<std::string> own = release.ownLibraries();
  for (const ElfNeeds& elf : release.elf) addNeeds(elf, own, needs);
  return needs;
}

// ld.so looks into a release only where RUNPATH or LD_LIBRARY_PATH sends it. The shim points the
// latter at lib/.
std::vector<std::string> unreachedWarnings(const ReleaseInfo& release) {
  std::map<std::string, std::filesystem::path> own;  // by name
  std::set<std::string> needed;
  for (const ElfNeeds& elf : release.elf) needed.insert(elf.needed.begin(), elf.needed.end());
  for (const FileEntry& file : release.files)
    if (std::string name = file.path.substr(file.path.rfind('/') + 1); needed.contains(name))
      own.emplace(std::move(name), file.path);
  for (const FileEntry& file : release.files)
    if (file.path.starts_with("lib/")) own.erase(file.path.substr(4));
  std::vector<std::string> lines;
  for (const ElfNeeds& elf : release.elf) {
    if (elf.interpreter.empty() || !elf.run_path.empty()) continue;
    const auto mine = std::find_if(elf.needed.begin(), elf.needed.end(),
                                   [&](const std::string& name) { return own.contains(name); });
    if (mine == elf.needed.end()) continue;
    const std::filesystem::path& library = own.at(*mine);
    const std::filesystem::path dir = library.parent_path();
    const auto from_program = dir.lexically_relative(std::filesystem::path(elf.path).parent_path());
    lines.push_back(fmt::format(
        "{} needs {} of the release, and nothing leads it there: move it into lib/, link with "
        "-Wl,-rpath,'$ORIGIN/{}', or set LD_LIBRARY_PATH: \"{{{{release_dir}}}}/{}\" in the "
        "service's env",
        elf.path, library.string(), from_program.string(), dir.string()));
  }
  return lines;
}

bool isJar(const FileEntry& file) { return file.path.ends_with(".jar"); }

}  // namespace

Result<ReleaseNeeds> releaseNeeds(const ReleaseInfo& release) {
  std::vector<ElfNeeds> entry_points;
  for (const ElfNeeds& elf : release.elf)
    if (isEntryPoint(elf.path)) entry_points.push_back(elf);
  CCTL_CHECK(checkOneMachine(entry_points));
  CCTL_CHECK(checkOneLibc(entry_points));
  ReleaseNeeds needs = needsOfPrograms(release);
  if (const ImageArchitecture* image = imageArchitectureOf(release.files))
    needs.machine = image->machine;
  else if (!entry_points.empty())
    needs.machine = entry_points.front().machine;
  else if (!release.elf.empty() && checkOneMachine(release.elf))
    needs.machine = release.elf.front().machine;
  for (const ScriptNeeds& script : release.scripts)
    if (script.interpreter.starts_with('/')) needs.interpreters.insert(script.interpreter);
  return needs;
}

std::vector<std::string> factsToProbe(const ReleaseNeeds& needs) {
  std::vector<std::string> names;
  if (!needs.machine.empty()) names.push_back("machine:" + needs.machine);
  names.insert(names.end(), needs.libraries.begin(), needs.libraries.end());
  names.insert(names.end(), needs.interpreters.begin(), needs.interpreters.end());
  return names;
}

std::string describeLinkage(const ReleaseInfo& release) {
  std::vector<std::string_view> paths;
  for (const ElfNeeds& elf : release.elf)
    if (!elf.isStatic()) paths.push_back(elf.path);
  if (paths.empty()) return {};
  const ReleaseNeeds needs = needsOfPrograms(release);
  std::string line = paths.size() == 1 ? fmt::format("{} is not static", paths.front())
                                       : fmt::format("{} and {} more are not static", paths.front(),
                                                     paths.size() - 1);
  if (!needs.libraries.empty())
    line += fmt::format(": the release needs {}", fmt::join(needs.libraries, ", "));
  if (!needs.glibc.empty()) line += fmt::format(" (glibc {} or newer)", needs.glibc);
  return needs.libraries.empty() && needs.glibc.empty() ? line : line + " on every host";
}

std::vector<std::string> releaseWarnings(const ReleaseInfo& release) {
  std::vector<std::string> warnings;
  if (const auto same = checkOneMachine(release.elf); !same)
    warnings.emplace_back("it has ELF files for several machines: each host can run only its own");
  addFew(unreachedWarnings(release), "programs do not reach their libraries", warnings);
  std::vector<std::string> dangling = danglingLinks(release.files);
  for (std::string& path : dangling) path += " is a symbolic link to something that is not there";
  addFew(dangling, "links lead nowhere", warnings);
  std::vector<std::string> to_host;
  for (const FileEntry& file : release.files)
    if (file.link_target.starts_with('/'))
      to_host.push_back(fmt::format("{} links to {}, which must exist on every host", file.path,
                                    file.link_target));
  addFew(to_host, "links point to paths of the host", warnings);
  const auto runs = [](const FileEntry& file) {
    return file.isExecutable() || isJar(file) || file.link_target.starts_with('/');
  };
  if (std::none_of(release.files.begin(), release.files.end(), runs))
    warnings.emplace_back(kNoExecutableWarning);
  return warnings;
}

}  // namespace cctl::release
