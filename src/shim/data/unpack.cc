#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/data/archive.h"

namespace cctl::shim {
namespace {

constexpr int kOpenDirectory = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

class DataArchiveReader {
 public:
  explicit DataArchiveReader(int in) : in_(in) {}

  // The result is valid until the next call.
  Result<std::string_view> take(size_t size) {
    while (buffer_.size() - taken_ < size) {
      CCTL_TRY(const bool more, fill());
      if (!more) return fail(Code::kCorrupt, "the archive is incomplete");
    }
    return std::string_view(buffer_).substr(std::exchange(taken_, taken_ + size), size);
  }

  Result<char> kind() {
    CCTL_TRY(const std::string_view bytes, take(1));
    return bytes.front();
  }

  Result<uint64_t> number() {
    CCTL_TRY(const std::string_view bytes, take(8));
    return packed::numberOf(bytes);
  }

  Result<std::string> text() {
    CCTL_TRY(const uint64_t size, number());
    if (size > packed::kMaxText) return fail(Code::kCorrupt, "a name in the archive is too long");
    CCTL_TRY(const std::string_view bytes, take(size));
    return std::string(bytes);
  }

  Result<void> expectEnd() {
    CCTL_TRY(const bool more, taken_ < buffer_.size() ? Result<bool>(true) : fill());
    if (more) return fail(Code::kCorrupt, "the archive continues after its end");
    return {};
  }

 private:
  Result<bool> fill() {
    buffer_.erase(0, std::exchange(taken_, 0));
    const size_t before = buffer_.size();
    buffer_.resize(before + packed::kBlockSize);
    const ssize_t got = ::read(in_, buffer_.data() + before, packed::kBlockSize);
    if (got < 0) return failErrno(errno, "cannot receive the archive");
    buffer_.resize(before + static_cast<size_t>(got));
    return got > 0;
  }

  const int in_;
  std::string buffer_;
  size_t taken_ = 0;
};

struct EntryAttributes {
  mode_t mode = 0;
  timespec modified{};
  uid_t uid = 0;
  gid_t gid = 0;
};

// A place in the tree: one name in an open directory. `path` is for messages.
struct EntryPlace {
  int dir = AT_FDCWD;
  std::string name;
  std::string path;
};

Result<void> checkEntryName(const std::string& name) {
  if (name.empty() || name == "." || name == ".." ||
      name.find_first_of(std::string_view("/\0", 2)) != std::string::npos)
    return fail(Code::kRefused, "the archive has the unsafe name \"{}\"", name);
  return {};
}

// Every entry but a directory is created exclusively, by a single name in an open directory. No
// path from the archive is ever resolved, so neither ".." nor a symbolic link can lead outside.
class Unpacker {
 public:
  Unpacker(int in, const HostAccounts& accounts, std::optional<FileOwner> owner)
      : reader_(in), accounts_(accounts), owner_(owner) {}

  Result<void> run(const std::string& dir) {
    top_ = dir;
    CCTL_TRY(const std::string_view start, reader_.take(packed::kMagic.size() + 1));
    if (!start.starts_with(packed::kMagic) || start.back() != packed::kDirectory)
      return fail(Code::kCorrupt, "the data is not an archive that this shim can read");
    CCTL_CHECK(reader_.text());
    CCTL_CHECK(unpackEntry(packed::kDirectory, {AT_FDCWD, dir, dir}, 0));
    return reader_.expectEnd();
  }

 private:
  Result<uint32_t> readOwner(const Accounts& accounts) {
    CCTL_TRY(const uint64_t number, reader_.number());
    CCTL_TRY(const std::string name, reader_.text());
    return accounts.numberOf(name, static_cast<uint32_t>(number));
  }

  Result<EntryAttributes> readAttributes() {
    std::array<uint64_t, 3> numbers{};
    for (uint64_t& number : numbers) {
      CCTL_TRY(number, reader_.number());
    }
    EntryAttributes attributes;
    attributes.mode = static_cast<mode_t>(numbers[0] & 07777);
    attributes.modified = {static_cast<time_t>(numbers[1]), static_cast<long>(numbers[2])};
    CCTL_TRY(attributes.uid, readOwner(accounts_.users));
    CCTL_TRY(attributes.gid, readOwner(accounts_.groups));
    if (owner_) std::tie(attributes.uid, attributes.gid) = std::pair(owner_->uid, owner_->gid);
    return attributes;
  }

  // Those of a directory that is entered again. The archive may not have listed it yet.
  EntryAttributes attributesToKeep(const EntryPlace& place) const {
    struct stat info{};
    if (::fstatat(place.dir, place.name.c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0)
      return {info.st_mode & 07777, info.st_mtim, info.st_uid, info.st_gid};
    const FileOwner owner = owner_.value_or(FileOwner());
    return {0755, {0, UTIME_NOW}, owner.uid, owner.gid};
  }

  Result<void> unpackEntry(char kind, const EntryPlace& place, int depth) {
    if (kind == packed::kHardLink) return makeHardLink(place);
    CCTL_TRY(const EntryAttributes attributes,
             kind == packed::kReenteredDirectory ? Result<EntryAttributes>(attributesToKeep(place))
                                                 : readAttributes());
    CCTL_CHECK(create(kind, place, depth));
    // The owner comes first, because chown(2) clears the set-user-ID bit. Only root can give files
    // away; any other user still keeps the group if it is a member.
    const char* const name = place.name.c_str();
    const bool is_root = ::geteuid() == 0;
    const uid_t uid = is_root ? attributes.uid : static_cast<uid_t>(-1);
    const std::array<timespec, 2> times{attributes.modified, attributes.modified};
    if ((::fchownat(place.dir, name, uid, attributes.gid, AT_SYMLINK_NOFOLLOW) != 0 && is_root) ||
        (kind != packed::kSymlink && ::fchmodat(place.dir, name, attributes.mode, 0) != 0) ||
        ::utimensat(place.dir, name, times.data(), AT_SYMLINK_NOFOLLOW) != 0)
      return failErrno(errno, place.path);
    return {};
  }

  Result<void> create(char kind, const EntryPlace& place, int depth) {
    switch (kind) {
      case packed::kDirectory:
      case packed::kReenteredDirectory:
        return makeDirectory(place, depth);
      case packed::kFile:
        return makeFile(place);
      case packed::kSymlink: {
        CCTL_TRY(const std::string target, reader_.text());
        if (::symlinkat(target.c_str(), place.dir, place.name.c_str()) == 0) return {};
        return failErrno(errno, place.path);
      }
      case packed::kFifo:
        if (::mkfifoat(place.dir, place.name.c_str(), 0600) == 0) return {};
        return failErrno(errno, place.path);
      default:
        return fail(Code::kCorrupt, "{}: unknown kind of entry in the archive", place.path);
    }
  }

  Result<void> makeDirectory(const EntryPlace& place, int depth) {
    if (depth > packed::kMaxDepth) return fail(Code::kRefused, "the archive is nested too deeply");
    if (::mkdirat(place.dir, place.name.c_str(), 0700) != 0 && (errno != EEXIST || depth == 0))
      return failErrno(errno, place.path);
    const Fd dir(::openat(place.dir, place.name.c_str(), kOpenDirectory));
    if (!dir || ::fchmod(dir.get(), 0700) != 0) return failErrno(errno, place.path);
    for (;;) {
      CCTL_TRY(const char kind, reader_.kind());
      if (kind == packed::kEndOfDirectory) return {};
      CCTL_TRY(const std::string name, reader_.text());
      CCTL_CHECK(checkEntryName(name));
      CCTL_CHECK(unpackEntry(kind, {dir.get(), name, paths::join(place.path, name)}, depth + 1));
    }
  }

  // Blocks of zeros become holes.
  Result<void> makeFile(const EntryPlace& place) {
    CCTL_TRY(const uint64_t size, reader_.number());
    const Fd file(
        ::openat(place.dir, place.name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (!file || ::ftruncate(file.get(), static_cast<off_t>(size)) != 0)
      return failErrno(errno, place.path);
    for (uint64_t offset = 0; offset < size; offset += packed::kBlockSize) {
      CCTL_TRY(const char kind, reader_.kind());
      if (kind == packed::kZeros) continue;
      if (kind != packed::kBytes)
        return fail(Code::kCorrupt, "{}: unknown kind of block in the archive", place.path);
      CCTL_TRY(const std::string_view block,
               reader_.take(std::min<uint64_t>(size - offset, packed::kBlockSize)));
      if (::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) < 0)
        return failErrno(errno, place.path);
      if (auto written = writeAll(file.get(), block); !written)
        return fail(written.error().context(place.path));
    }
    return {};
  }

  Result<void> makeHardLink(const EntryPlace& place) {
    CCTL_TRY(std::string target, reader_.text());
    Fd dir(::open(top_.c_str(), kOpenDirectory));
    for (size_t slash = target.find('/'); dir && slash != std::string::npos;
         slash = target.find('/')) {
      const std::string step = target.substr(0, slash);
      CCTL_CHECK(checkEntryName(step));
      dir = Fd(::openat(dir.get(), step.c_str(), kOpenDirectory));
      target.erase(0, slash + 1);
    }
    if (!dir) return failErrno(errno, place.path);
    CCTL_CHECK(checkEntryName(target));
    if (::linkat(dir.get(), target.c_str(), place.dir, place.name.c_str(), 0) == 0) return {};
    return failErrno(errno, place.path);
  }

  DataArchiveReader reader_;
  const HostAccounts& accounts_;
  const std::optional<FileOwner> owner_;
  std::string top_;
};

}  // namespace

Result<void> unpackTree(int in, const std::string& dir, const HostAccounts& accounts,
                        std::optional<FileOwner> owner) {
  return Unpacker(in, accounts, owner).run(dir);
}

}  // namespace cctl::shim
