#include "release/shared_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <optional>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::release {

namespace {

// Whether both have the same `size` bytes. Comparing costs less than a checksum. `sha` may be null.
bool haveSameBytes(int one, int other, uint64_t size, Sha256* sha, const CancelToken* cancel) {
  std::array<std::array<char, 32U << 10U>, 2> blocks;
  for (uint64_t left = size; left > 0;) {
    const size_t part = std::min<uint64_t>(left, blocks[0].size());
    if ((cancel != nullptr && cancel->cancelled()) ||
        ::read(one, blocks[0].data(), part) != static_cast<ssize_t>(part) ||
        ::read(other, blocks[1].data(), part) != static_cast<ssize_t>(part) ||
        std::memcmp(blocks[0].data(), blocks[1].data(), part) != 0)
      return false;
    if (sha != nullptr) sha->update({blocks[0].data(), part});
    left -= part;
  }
  return true;
}

int64_t inNanoseconds(const timespec& time) { return time.tv_sec * 1'000'000'000 + time.tv_nsec; }

int64_t modifiedAt(const std::string& path) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0 ? inNanoseconds(info.st_mtim) : 0;
}

}  // namespace

PreviousVersion::PreviousVersion(const ReleaseStore& store, const ServiceName& service) {
  std::optional<Version> latest;
  auto latest_time = std::chrono::nanoseconds::min();
  for (const std::string& name : listDir(paths::join(store.directory(), service.str()))
                                     .value_or(std::vector<std::string>())) {
    const Result<Version> version = parseVersion(name);
    if (!version) continue;
    const auto time = store.writtenAt(service, *version);
    if (!time || *time < latest_time) continue;
    latest = *version;
    latest_time = *time;
  }
  if (!latest) return;
  directory_ = store.filesDirectory(service, *latest);
  completed_ = modifiedAt(paths::join(directory_ + "/..", paths::kSumsFile));
  last_linked_ = modifiedAt(paths::join(store.directory(), service.str()));
  if (Result<ReleaseInfo> info = store.load(service, *latest)) files_ = std::move(info->files);
}

const FileEntry* PreviousVersion::findAlike(const FileEntry& file) const {
  const auto own = std::ranges::lower_bound(files_, file.path, {}, &FileEntry::path);
  const bool is_alike = own != files_.end() && own->path == file.path && !own->isLink() &&
                        own->mode == file.mode && own->size == file.size;
  return is_alike ? &*own : nullptr;
}

// Making or removing a link changes the ctime too.
bool PreviousVersion::isUntouched(const struct stat& file) const {
  return inNanoseconds(file.st_mtim) < completed_ && inNanoseconds(file.st_ctim) <= last_linked_;
}

Result<ReadFile> PreviousVersion::linkOrCopy(const SourceFile& file, const std::string& destination,
                                             const CancelToken* cancel) const {
  const FileEntry* own = findAlike(file.entry);
  if (own == nullptr) return readSource(file, destination, cancel);
  const std::string path = paths::join(directory_, own->path);
  const Fd source(::open(file.source.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  const Fd stored(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  // The source may itself be a link into the store, and its owner may edit it.
  struct stat info{};
  const bool may_link = ::fstat(stored.get(), &info) == 0 &&
                        info.st_mode == (S_IFREG | own->mode) &&
                        info.st_size == file.identity.size &&
                        (info.st_dev != file.identity.device || info.st_ino != file.identity.inode);
  std::optional<Sha256> sha;
  if (!isUntouched(info)) sha.emplace();
  if (!may_link ||
      !haveSameBytes(source.get(), stored.get(), own->size, sha ? &*sha : nullptr, cancel) ||
      (sha && sha->hex() != own->sha256) || ::link(path.c_str(), destination.c_str()) != 0)
    return readSource(file, destination, cancel);
  // The version may have been removed and added again meanwhile.
  if (struct stat linked{};
      ::lstat(destination.c_str(), &linked) != 0 || linked.st_ino != info.st_ino) {
    CCTL_CHECK(removeTree(destination));
    return readSource(file, destination, cancel);
  }
  CCTL_TRY(Inspection found,
           inspectFile(own->path, own->isExecutable(), FdSource(stored.get(), own->size)));
  return ReadFile{own->sha256, std::move(found)};
}

bool PreviousVersion::has(const FileEntry& file) const {
  const FileEntry* own = findAlike(file);
  return own != nullptr && *own == file;
}

bool PreviousVersion::reuse(const FileEntry& file, const std::string& destination) const {
  if (!has(file)) return false;
  const std::string path = paths::join(directory_, file.path);
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) return false;
  const bool is_linked =
      info.st_mode == (S_IFREG | file.mode) && ::link(path.c_str(), destination.c_str()) == 0;
  if (is_linked && static_cast<uint64_t>(info.st_size) == file.size && isUntouched(info))
    return true;
  std::error_code error;
  const bool is_made = is_linked || (std::filesystem::copy_file(path, destination, error) &&
                                     ::chmod(destination.c_str(), file.mode) == 0);
  if (is_made && sha256HexOfFile(destination).value_or("") == file.sha256) return true;
  if (error != std::errc::file_exists) ::unlink(destination.c_str());
  return false;
}

Result<void> ParentMaker::makeFor(const std::string& path) {
  std::string parent = path.substr(0, path.rfind('/'));
  if (parent != last_) CCTL_CHECK(makeDirs(parent));
  last_ = std::move(parent);
  return {};
}

}  // namespace cctl::release
