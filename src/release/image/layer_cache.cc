#include "release/image/layer_cache.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <tuple>

#include "base/digest.h"
#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"

namespace cctl::release {
namespace {

constexpr size_t kCachedImagesOfService = 3;
constexpr std::chrono::days kLongestUnused{30};

// Empty without a home.
std::string userCacheDirectory() {
  if (const char* cache = std::getenv("XDG_CACHE_HOME"); cache != nullptr && cache[0] == '/')
    return cache;
  const char* home = std::getenv("HOME");
  return home != nullptr && home[0] == '/' && isDirectory(home) ? paths::join(home, ".cache") : "";
}

std::vector<std::string> cachedPathsIn(const std::string& directory) {
  std::vector<std::string> found = listDir(directory).value_or(std::vector<std::string>());
  for (std::string& name : found) name = paths::join(directory, name);
  return found;
}

// Removes the notes of a service's older images, and adds the layers of the others to `used`.
void pruneImageNotes(const std::string& directory, std::set<std::string>& used) {
  using Time = std::filesystem::file_time_type;
  std::vector<std::pair<Time, std::string>> notes;
  std::error_code ignored;
  for (const std::string& path : cachedPathsIn(directory))
    notes.emplace_back(std::filesystem::last_write_time(path, ignored), path);
  std::ranges::sort(notes, std::greater());
  for (size_t i = 0; i < notes.size(); ++i) {
    const auto& [time, path] = notes[i];
    if (i >= kCachedImagesOfService || time < Time::clock::now() - kLongestUnused)
      ::unlink(path.c_str());
    const std::string text = readFile(path).value_or("");
    for (const std::string_view digest : splitAt(text, "\n")) used.emplace(digest);
  }
  ::rmdir(directory.c_str());
}

}  // namespace

Result<std::unique_ptr<LayerCache>> LayerCache::open() {
  std::unique_ptr<LayerCache> cache(new LayerCache());
  // skopeo would take a colon for the start of a tag.
  if (const std::string base = userCacheDirectory();
      !base.empty() && !base.contains(':') && cache->enter(base + "/clusterctl/layers"))
    return cache;
  CCTL_TRY(TempDir temporary, TempDir::create("clusterctl-layers"));
  CCTL_CHECK(cache->enter(cache->temporary_.emplace(std::move(temporary)).path()));
  return cache;
}

Result<void> LayerCache::enter(const std::string& directory) {
  CCTL_CHECK(makeDirs(directory, 0700));
  struct stat info{};
  if (::stat(directory.c_str(), &info) != 0 || info.st_uid != ::geteuid() ||
      ::chmod(directory.c_str(), 0700) != 0)
    return fail(Code::kRefused, "{} belongs to another user", directory);
  CCTL_TRY(Fd lock, openFile(directory + "/lock", O_RDWR | O_CREAT | O_NOFOLLOW, 0600));
  if (::flock(lock.get(), LOCK_SH) != 0) return failErrno(errno, directory);
  directory_ = directory;
  scratch_ = directory + "/scratch/" + randomHex(8);
  for (const std::string& path : {blobPath(""), listPath(""), scratch_})
    CCTL_CHECK(makeDirs(path, 0700));
  if (const std::string ignore = directory + "/.gitignore"; !exists(ignore))
    CCTL_CHECK(replaceFile(ignore, "*\n", 0600, Sync::kNo));
  lock_ = std::move(lock);
  return {};
}

// What cannot be removed is tried again next time.
LayerCache::~LayerCache() {
  if (!lock_) return;
  std::ignore = removeTree(scratch_);
  if (::flock(lock_.get(), LOCK_EX | LOCK_NB) == 0) prune();
}

Result<void> LayerCache::keep(const ServiceName& service, const std::string& manifest,
                              const std::vector<std::string>& layers) const {
  const std::string notes = directory_ + "/images/" + service.str();
  CCTL_CHECK(makeDirs(notes, 0700));
  return replaceFile(paths::join(notes, manifest), fmt::format("{}\n", fmt::join(layers, "\n")),
                     0600, Sync::kNo);
}

void LayerCache::prune() const {
  std::set<std::string> used;
  for (const std::string& service : cachedPathsIn(directory_ + "/images"))
    pruneImageNotes(service, used);
  for (const char* part : {"/sha256", "/lists", "/scratch"})
    for (const std::string& path : cachedPathsIn(directory_ + part))
      if (!used.contains(path.substr(path.rfind('/') + 1))) std::ignore = removeTree(path);
}

}  // namespace cctl::release
