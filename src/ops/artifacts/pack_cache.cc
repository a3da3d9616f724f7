#include "ops/artifacts/pack_cache.h"

#include <fcntl.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "base/digest.h"
#include "base/file.h"
#include "base/temporary.h"
#include "model/core/host_paths.h"
#include "protocol/pack.h"

namespace cctl::ops {
namespace {

constexpr size_t kPacksPerRelease = 8;

// Makes room for one more pack. It also removes, in time, the files of killed commands.
void evictOldestPacks(const std::string& directory) {
  std::vector<std::pair<time_t, std::string>> packs;
  for (const std::string& name : listDir(directory).value_or(std::vector<std::string>())) {
    const std::string path = paths::join(directory, name);
    if (struct stat info{}; ::lstat(path.c_str(), &info) == 0)
      packs.emplace_back(info.st_mtime, path);
  }
  std::sort(packs.rbegin(), packs.rend());
  for (size_t i = kPacksPerRelease - 1; i < packs.size(); ++i) ::unlink(packs[i].second.c_str());
}

auto sortByTimeFrom(const ReleaseInfo& release, const release::ReleaseStore& store,
                    const std::vector<protocol::OtherVersion>& versions) {
  std::multimap<std::chrono::nanoseconds, const protocol::OtherVersion*> sorted;
  const auto own = store.writtenAt(release.service, release.version);
  if (!own) return sorted;
  for (const protocol::OtherVersion& other : versions) {
    const Result<Version> version = parseVersion(other.version);
    if (!version) continue;
    if (const auto time = store.writtenAt(release.service, *version))
      sorted.emplace(std::chrono::abs(*own - *time), &other);
  }
  return sorted;
}

std::string packName(const ReleaseInfo& release, const ReleaseInfo* base,
                     const std::vector<uint32_t>& needed) {
  const bool is_listed = needed.size() > protocol::kMostUnlistedFiles;
  return sha256Hex(fmt::format("{}{} {} {}",
                               is_listed ? protocol::kListedPackMagic : protocol::kPackMagic,
                               release.digest, base ? base->digest : "", fmt::join(needed, ",")));
}

}  // namespace

// Both lists of files are sorted by path.
BaseVersion compareWithBase(const ReleaseInfo& release, const ReleaseInfo& old) {
  BaseVersion base{{old.service, old.version, old.digest, {}, {}, {}, old.added}};
  for (const FileEntry& file : old.files) {
    if (file.size >= kSmallestPatchedFile) base.patchable.files.push_back(file);
    if (!std::ranges::binary_search(release.files, file.path, {}, &FileEntry::path))
      base.removed.push_back(file.path);
  }
  for (uint32_t i = 0; i < release.files.size(); ++i) {
    const FileEntry& file = release.files[i];
    const auto same = std::ranges::lower_bound(old.files, file.path, {}, &FileEntry::path);
    if (same == old.files.end() || *same != file) base.changed.push_back(i);
  }
  return base;
}

// Another version of zstd may make other bytes of the same files, so the size is part of it.
std::string packId(const ReleaseInfo& release, const ReleaseInfo* base,
                   const std::vector<uint32_t>& needed, uint64_t size) {
  return sha256Hex(fmt::format("{} {}", packName(release, base, needed), size));
}

const std::optional<BaseVersion>& PackCache::loadBase(const std::string& version) {
  const auto [entry, is_new] = bases_.try_emplace(version);
  std::optional<BaseVersion>& base = entry->second;
  if (!is_new) return base;
  const auto info = store_.load(release_.service, Version(version));
  if (info) base = compareWithBase(release_, *info);
  return base;
}

const BaseVersion* PackCache::nearestBase(const std::vector<protocol::OtherVersion>& on_host) {
  const std::lock_guard lock(mutex_);
  for (const auto& [distance, other] : sortByTimeFrom(release_, store_, on_host))
    if (const auto& base = loadBase(other->version);
        base && base->patchable.digest == other->digest)
      return &*base;
  return nullptr;
}

const ReleaseInfo* PackCache::chooseBase(const std::vector<protocol::OtherVersion>& on_host,
                                         const std::vector<uint32_t>& needed) {
  if (std::ranges::all_of(
          needed, [this](uint32_t i) { return release_.files[i].size < kSmallestPatchedFile; }))
    return nullptr;
  const BaseVersion* nearest = nearestBase(on_host);
  const ReleaseInfo* best = nearest != nullptr ? &nearest->patchable : nullptr;
  for (const PackInput& input : pairWithBases(release_, needed, best))
    if (input.base != nullptr) return best;
  return nullptr;
}

std::string PackCache::smallPath(const std::vector<uint32_t>& needed,
                                 const ReleaseInfo* base) const {
  return paths::join(store_.packsDirectory(release_.service, release_.version),
                     packName(release_, base, needed));
}

bool PackCache::hasSmall(const std::vector<uint32_t>& needed, const ReleaseInfo* base) const {
  return exists(smallPath(needed, base));
}

Result<Pack> PackCache::get(const std::vector<uint32_t>& needed, const ReleaseInfo* base,
                            PackEffort effort, const CancelToken* cancel) {
  Pack pack;
  pack.path = smallPath(needed, base);
  static std::mutex computing;  // also guards `digests_`
  const std::lock_guard lock(computing);
  if (effort == PackEffort::kFast && !exists(pack.path)) pack.path += "-fast";
  if (!exists(pack.path)) CCTL_CHECK(compute(pack.path, needed, base, effort, cancel));
  CCTL_TRY(pack.file, openFile(pack.path, O_RDONLY));
  struct stat info{};
  if (::fstat(pack.file.get(), &info) != 0) return failErrno(errno, pack.path);
  pack.size = static_cast<uint64_t>(info.st_size);
  pack.id = packId(release_, base, needed, pack.size);
  std::string& digest = digests_[pack.path + stampOf(pack.path)];
  if (digest.empty()) {
    CCTL_TRY(digest, sha256HexOfFd(pack.file.get()));
  }
  pack.sha256 = digest;
  return pack;
}

// The file is not synced: a host rejects a damaged pack, and the sender then deletes it.
Result<void> PackCache::compute(const std::string& path, const std::vector<uint32_t>& needed,
                                const ReleaseInfo* base, PackEffort effort,
                                const CancelToken* cancel) const {
  const std::string directory = store_.packsDirectory(release_.service, release_.version);
  CCTL_CHECK(makeDirs(directory));
  evictOldestPacks(directory);
  const std::string temporary = temporaryName(path);
  CCTL_TRY(const Fd file, openFile(temporary, O_WRONLY | O_CREAT | O_TRUNC));
  Result<void> written = writePack(
      file.get(), pairWithBases(release_, needed, base),
      [&](const FileEntry& entry) { return store_.openFile(release_, entry); },
      [&](const FileEntry& entry) { return store_.openFile(*base, entry); }, effort, cancel);
  ::malloc_trim(0);
  if (written && ::rename(temporary.c_str(), path.c_str()) != 0) written = failErrno(errno, path);
  if (!written) ::unlink(temporary.c_str());
  return written;
}

}  // namespace cctl::ops
