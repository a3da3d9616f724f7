#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <map>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/data/archive.h"
#include "shim/data/entries.h"

namespace cctl::shim {
namespace {

using packed::appendNumber;
using packed::appendText;

class Packer {
 public:
  Packer(std::string top, int out, const HostAccounts& accounts, bool is_live)
      : top_(std::move(top)), out_(out), accounts_(accounts), is_live_(is_live) {}

  Result<protocol::DataSummary> run() {
    put(packed::kMagic);
    CCTL_CHECK(packDirectory(Fd(::open(top_.c_str(), kOpenEntry | O_DIRECTORY)), "", top_, 0));
    CCTL_CHECK(flush());
    summary_.digest = digest_.hex();
    return summary_;
  }

 private:
  void put(std::string_view bytes) {
    digest_.update(bytes);
    buffer_ += bytes;
  }
  void put(char kind) { put(std::string_view(&kind, 1)); }
  void putText(std::string_view text) {
    std::string bytes;
    appendText(bytes, text);
    put(bytes);
  }
  void putNumber(uint64_t number) {
    std::string bytes;
    appendNumber(bytes, number);
    put(bytes);
  }

  // The digest omits what may differ between two correct copies: owners and fractions of seconds.
  void putHeader(char kind, const std::string& name, const struct stat& info) {
    put(kind);
    putText(name);
    putNumber(info.st_mode & 07777);
    putNumber(static_cast<uint64_t>(info.st_mtim.tv_sec));
    appendNumber(buffer_, static_cast<uint64_t>(info.st_mtim.tv_nsec));
    appendNumber(buffer_, info.st_uid);
    appendText(buffer_, accounts_.users.nameOf(info.st_uid));
    appendNumber(buffer_, info.st_gid);
    appendText(buffer_, accounts_.groups.nameOf(info.st_gid));
  }

  Result<void> flush() {
    if (out_ >= 0) CCTL_CHECK(writeAll(out_, buffer_));
    buffer_.clear();
    return {};
  }
  Result<void> flushIfFull() {
    return buffer_.size() < packed::kBlockSize ? Result<void>() : flush();
  }

  // For a call on an entry that has just failed.
  Result<void> skipIfGone(const std::string& path) const {
    if (is_live_ && errno == ENOENT) return {};
    return failErrno(errno, path);
  }

  // `dir` is the result of an open(2) that may just have failed; so is `file` below.
  Result<void> packDirectory(const Fd& dir, const std::string& name, const std::string& path,
                             int depth) {
    struct stat info{};
    if (!dir && depth > 0) return skipIfGone(path);
    if (!dir || ::fstat(dir.get(), &info) != 0) return failErrno(errno, path);
    if (depth > packed::kMaxDepth)
      return fail(Code::kRefused, "{}: nested more than {} levels deep", path, packed::kMaxDepth);
    putHeader(packed::kDirectory, name, info);
    CCTL_TRY(const std::vector<std::string> names, entriesOf(dir, path));
    for (const std::string& entry : names) {
      CCTL_CHECK(packEntry(dir, entry, paths::join(path, entry), depth));
      CCTL_CHECK(flushIfFull());
    }
    put(packed::kEndOfDirectory);
    return {};
  }

  Result<void> packEntry(const Fd& dir, const std::string& name, const std::string& path,
                         int depth) {
    struct stat info{};
    if (::fstatat(dir.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0)
      return skipIfGone(path);
    if (S_ISSOCK(info.st_mode)) return {};  // useless without its process
    ++summary_.entries;
    if (S_ISDIR(info.st_mode))
      return packDirectory(Fd(::openat(dir.get(), name.c_str(), kOpenEntry | O_DIRECTORY)), name,
                           path, depth + 1);
    // In a live directory, the first name may vanish, and its inode may be used again.
    if (info.st_nlink > 1 && !is_live_) {
      const auto [first, is_new] =
          linked_.emplace(std::pair(info.st_dev, info.st_ino), path.substr(top_.size() + 1));
      if (!is_new) {
        put(packed::kHardLink);
        putText(name);
        putText(first->second);
        return {};
      }
    }
    if (S_ISREG(info.st_mode))
      return packFile(Fd(::openat(dir.get(), name.c_str(), kOpenEntry)), name, path);
    if (S_ISLNK(info.st_mode)) {
      const ssize_t length = ::readlinkat(dir.get(), name.c_str(), block_.data(), block_.size());
      if (length < 0) return skipIfGone(path);
      putHeader(packed::kSymlink, name, info);
      putText({block_.data(), static_cast<size_t>(length)});
      return {};
    }
    if (!S_ISFIFO(info.st_mode))
      return fail(Code::kRefused, "{}: cannot copy a device file; remove it and try again", path);
    putHeader(packed::kFifo, name, info);
    return {};
  }

  Result<void> packFile(const Fd& file, const std::string& name, const std::string& path) {
    struct stat before{};
    if (!file || ::fstat(file.get(), &before) != 0) return skipIfGone(path);
    const auto size = static_cast<uint64_t>(before.st_size);
    putHeader(packed::kFile, name, before);
    putNumber(size);
    uint64_t done = 0;
    while (done < size) {
      const size_t wanted = std::min<uint64_t>(size - done, packed::kBlockSize);
      const ssize_t got = ::read(file.get(), block_.data(), wanted);
      if (got < 0) return failErrno(errno, path);
      if (static_cast<size_t>(got) != wanted && !is_live_) break;
      std::fill(block_.data() + got, block_.data() + wanted, '\0');
      const std::string_view block(block_.data(), wanted);
      const bool is_zero = packed::isZeros(block);
      put(is_zero ? packed::kZeros : packed::kBytes);
      if (!is_zero) put(block);
      CCTL_CHECK(flushIfFull());
      done += wanted;
    }
    struct stat after{};
    if (::fstat(file.get(), &after) != 0) return failErrno(errno, path);
    if (!is_live_ && (done != size || after.st_size != before.st_size ||
                      after.st_mtim.tv_sec != before.st_mtim.tv_sec ||
                      after.st_mtim.tv_nsec != before.st_mtim.tv_nsec))
      return fail(Code::kFailed, "{} changed while it was read; stop the process that writes it",
                  path);
    summary_.bytes += size;
    return {};
  }

  const std::string top_;
  const int out_;
  const HostAccounts& accounts_;
  const bool is_live_;
  Sha256 digest_;
  protocol::DataSummary summary_;
  std::string buffer_;
  std::string block_ = std::string(packed::kBlockSize, '\0');
  std::map<std::pair<dev_t, ino_t>, std::string> linked_;  // the first path of each such inode
};

}  // namespace

Result<protocol::DataSummary> packTree(const std::string& dir, int out,
                                       const HostAccounts& accounts, bool is_live) {
  return Packer(dir, out, accounts, is_live).run();
}

}  // namespace cctl::shim
