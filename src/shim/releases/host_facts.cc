#include "shim/releases/host_facts.h"

#include <elf.h>
#include <fcntl.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <map>

#include "base/file.h"
#include "shim/os/nss.h"
#include "shim/os/users.h"
#include "shim/releases/defined_versions.h"

namespace cctl::shim {
namespace {

// The format that glibc has written since 2.2, alone or after an older table. The offsets of its
// strings count from the magic.
constexpr std::string_view kLdCacheMagic = "glibc-ld.so.cache1.1";
constexpr size_t kLdCacheHeader = 48;
constexpr size_t kLdCacheEntry = 24;  // flags, name, path: 4 bytes each; then unused fields

uint32_t ldCacheWord(std::string_view cache, size_t at) {
  uint32_t word = 0;
  std::memcpy(&word, &cache[at], sizeof word);
  return word;
}

std::string_view ldCacheString(std::string_view cache, size_t at) {
  cache.remove_prefix(std::min(at, cache.size()));
  return cache.substr(0, cache.find('\0'));
}

// The start of Debian's multiarch directory names for a machine.
std::string multiarchPrefix(const std::string& machine) {
  if (machine.size() == 4 && machine.ends_with("86")) return "i386-linux-";
  if (machine.starts_with("arm")) return "arm-linux-";
  return machine.starts_with("ppc") ? "powerpc" : machine + "-linux-";
}

// Finds libraries for programs of one machine type: in the loader's cache, and in the usual
// directories, because musl has no cache.
class LibraryFinder {
 public:
  explicit LibraryFinder(const std::string& machine)
      : elf_class_(machine.contains("64") || machine == "s390x" ? ELFCLASS64 : ELFCLASS32),
        cache_(readFile("/etc/ld.so.cache").value_or("")) {
    for (const std::string parent : {"/lib", "/usr/lib"})
      for (const std::string& name : listDir(parent).value_or(std::vector<std::string>()))
        if (name.starts_with(multiarchPrefix(machine)))
          directories_.push_back(fmt::format("{}/{}", parent, name));
  }

  // Empty if there is none.
  std::string find(const std::string& name) const {
    std::vector<std::string> paths = cachedLibraryPaths(cache_, name);
    for (const std::string& directory : directories_)
      paths.push_back(fmt::format("{}/{}", directory, name));
    const auto found = std::find_if(paths.begin(), paths.end(),
                                    [this](const std::string& path) { return isUsable(path); });
    return found == paths.end() ? std::string() : *found;
  }

  // For "libm.so.6:GLIBC_2.35". nullopt if the library or its table of versions is missing.
  std::optional<bool> defines(const std::string& need) {
    const size_t colon = need.rfind(':');
    const auto [entry, is_new] = versions_.try_emplace(need.substr(0, colon));
    if (is_new) entry->second = versionsDefinedBy(readFile(find(entry->first)).value_or(""));
    if (!entry->second) return std::nullopt;
    return entry->second->contains(need.substr(colon + 1));
  }

 private:
  // A 64-bit host may also have the 32-bit library of the same name.
  bool isUsable(const std::string& path) const {
    const Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    std::array<char, EI_NIDENT> ident{};
    if (!fd || ::read(fd.get(), ident.data(), ident.size()) < 0) return false;
    return std::memcmp(ident.data(), ELFMAG, SELFMAG) != 0 || ident[EI_CLASS] == elf_class_;
  }

  int elf_class_;
  std::string cache_;
  std::map<std::string, std::optional<std::set<std::string>>> versions_;  // by library
  std::vector<std::string> directories_ = {"/lib",       "/usr/lib",       "/lib64",
                                           "/usr/lib64", "/usr/local/lib", "/usr/local/lib64"};
};

bool isFactTrue(const std::string& name, LibraryFinder& libraries) {
  if (name.empty() || name.starts_with("machine:")) return false;
  if (name.starts_with("user:")) return lookUpUser(name.substr(5)).has_value();
  if (name.starts_with("path:")) return exists(name.substr(5));
  if (name.starts_with("defines:")) return libraries.defines(name.substr(8)).value_or(false);
  if (name.starts_with("lacks:")) return !libraries.defines(name.substr(6)).value_or(true);
  if (name.starts_with('/')) return ::access(name.c_str(), X_OK) == 0;
  return !libraries.find(name).empty();
}

}  // namespace

std::vector<std::string> cachedLibraryPaths(std::string_view cache, std::string_view name) {
  std::vector<std::string> paths;
  cache.remove_prefix(std::min(cache.find(kLdCacheMagic), cache.size()));
  if (cache.size() < kLdCacheHeader) return paths;
  const size_t count = std::min<size_t>(ldCacheWord(cache, kLdCacheMagic.size()),
                                        (cache.size() - kLdCacheHeader) / kLdCacheEntry);
  for (size_t i = 0; i < count; ++i) {
    const size_t entry = kLdCacheHeader + i * kLdCacheEntry;
    if (ldCacheString(cache, ldCacheWord(cache, entry + 4)) == name)
      paths.emplace_back(ldCacheString(cache, ldCacheWord(cache, entry + 8)));
  }
  return paths;
}

// The library contains the banner that it prints when it is executed:
// "GNU C Library (Debian GLIBC 2.36-9) stable release version 2.36."
std::string glibcVersionIn(std::string_view library) {
  constexpr std::string_view kMark = " release version ";
  const size_t at = library.find(kMark, library.find("GNU C Library"));
  if (at == std::string_view::npos) return {};
  std::string_view version = library.substr(at + kMark.size());
  version = version.substr(0, version.find_first_not_of("0123456789."));
  if (version.ends_with('.')) version.remove_suffix(1);
  return std::string(version);
}

protocol::HostFactsReply gatherHostFacts(const std::vector<std::string>& names) {
  protocol::HostFactsReply facts;
  if (utsname system{}; ::uname(&system) == 0) facts.machine = system.machine;
  std::string machine = facts.machine;
  for (const std::string& name : names)
    if (name.starts_with("machine:")) machine = name.substr(8);
  LibraryFinder libraries(machine);
  facts.glibc = glibcVersionIn(readFile(libraries.find("libc.so.6")).value_or(""));
  refreshNssAnswers();
  for (const std::string& name : names)
    if (isFactTrue(name, libraries)) facts.found.push_back(name);
  return facts;
}

}  // namespace cctl::shim
