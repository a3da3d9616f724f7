#include "shim/releases/release_check.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>

#include "base/file.h"
#include "base/tree_cursor.h"
#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "shim/image/image_mount.h"
#include "shim/releases/fingerprint.h"
#include "shim/releases/image_content.h"
#include "shim/releases/private_files.h"

namespace cctl::shim {
namespace {

constexpr int64_t kTickNanos = 100'000'000;  // well above any kernel tick
constexpr size_t kMaxProblems = 50;
constexpr int kMaxHashAttempts = 4;
constexpr char kCompiled[] = "__pycache__";

int64_t nanos(const timespec& time) { return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec; }

// A read lease is granted only while nobody has the file open for writing (fcntl(2)).
bool openForWriting(int fd) {
  if (::fcntl(fd, F_SETLEASE, F_RDLCK) != 0) return errno == EAGAIN;
  ::fcntl(fd, F_SETLEASE, F_UNLCK);
  return false;
}

std::string describePermissions(const struct stat& info) {
  return fmt::format("permissions are {:04o}, which is less than was installed",
                     info.st_mode & 07777);
}

bool isCompiled(const std::string& path) {
  return path.find(kCompiled) != std::string::npos &&
         ("/" + path + "/").find(fmt::format("/{}/", kCompiled)) != std::string::npos;
}

}  // namespace

InodeCache::Seen InodeCache::seenAs(const struct stat& info, const std::string& sha256) {
  return {info.st_size, nanos(info.st_mtim), nanos(info.st_ctim), sha256};
}

bool InodeCache::holds(const struct stat& info, const std::string& sha256) const {
  const auto found = entries_.find({info.st_dev, info.st_ino});
  return found != entries_.end() && found->second == seenAs(info, sha256);
}

void InodeCache::add(const struct stat& info, const std::string& sha256) {
  const int64_t now = clock_.wall().time_since_epoch().count();  // milliseconds, of any century
  if ((nanos(info.st_ctim) + kTickNanos) / 1'000'000 >= now) return;
  entries_[{info.st_dev, info.st_ino}] = seenAs(info, sha256);
}

void InodeCache::forget(const std::string& path) {
  struct stat info {};
  if (::lstat(path.c_str(), &info) == 0) entries_.erase({info.st_dev, info.st_ino});
}

FileCheck::FileCheck(std::string path, const protocol::ReleaseFile& file, InodeCache* cache,
                     bool of_image)
    : path_(std::move(path)), file_(file), cache_(cache), of_image_(of_image) {
  open();
}

void FileCheck::open() {
  fd_.reset(::open(path_.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK));
  done_ = true;
  if (!fd_) {
    problem_ = errno == ENOENT ? "missing" : failErrno(errno, "cannot be read").error().message;
  } else if (::fstat(fd_.get(), &info_) != 0 || !S_ISREG(info_.st_mode)) {
    problem_ = "not a regular file";
  } else if (const mode_t installed = installedMode(file_, /*is_private=*/true);
             !of_image_ && (info_.st_mode & installed) != installed) {
    problem_ = describePermissions(info_);
  } else if (static_cast<uint64_t>(info_.st_size) != file_.size) {
    problem_ = fmt::format("content differs ({} bytes, {} installed)", info_.st_size, file_.size);
  } else if (openForWriting(fd_.get())) {
    problem_ = "a process has it open for writing";
  } else {
    done_ = cache_ && cache_->holds(info_, file_.sha256);
  }
}

bool FileCheck::step(size_t& budget) {
  if (done_) return true;
  static constexpr uint64_t kChunk = 256u << 10;
  const auto size = static_cast<size_t>(std::min(file_.size + 1, kChunk));
  const std::unique_ptr<char[]> buffer(new char[size]);  // not zeroed
  while (!done_ && budget > 0) {
    const ssize_t got = ::read(fd_.get(), buffer.get(), size);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) {
      problem_ = failErrno(errno, "cannot be read").error().message;
      done_ = true;
    } else if (got == 0) {
      finish();
    } else {
      sha_.update({buffer.get(), static_cast<size_t>(got)});
      budget -= std::min(budget, static_cast<size_t>(got));
    }
  }
  return done_;
}

void FileCheck::finish() {
  done_ = true;
  struct stat after {};
  if (sha_.hex() != file_.sha256) {
    problem_ = "content differs";
  } else if (::fstat(fd_.get(), &after) != 0 || nanos(after.st_mtim) != nanos(info_.st_mtim) ||
             nanos(after.st_ctim) != nanos(info_.st_ctim)) {
    // Creating or removing a hard link changes ctime too, once for each process of an application.
    if (after.st_nlink == info_.st_nlink) ++attempts_;
    if (attempts_ < kMaxHashAttempts) {
      sha_ = Sha256();
      return open();
    }
    problem_ = "changed while it was checked";
  } else if (cache_) {
    cache_->add(info_, file_.sha256);
  }
}

ReleaseCheck::ReleaseCheck(std::string dir, std::shared_ptr<const ReleaseManifest> manifest,
                           InodeCache* cache)
    : dir_(std::move(dir)),
      manifest_(std::move(manifest)),
      cache_(hasManyFiles() ? nullptr : cache),  // their entries would take too much memory
      hashes_everything_(cache == nullptr),
      checks_stand_ins_(hasBuiltAttribute(imageTreeOf(dir_))) {}

uint64_t ReleaseCheck::compareFingerprint() {
  uint64_t fingerprint = 0;
  int64_t newest = 0;
  TreeCursor cursor(dir_);
  for (const protocol::ReleaseFile& file : manifest_->files) {
    if (!file.link.empty()) continue;
    struct stat info {};
    if (const auto [dir, name] = cursor.at(file.path);
        ::fstatat(dir, name, &info, AT_SYMLINK_NOFOLLOW) != 0 &&
        ::lstat(manifest_->locate(dir_, file.path).c_str(), &info) != 0)
      info = {};
    fingerprint += fingerprintOf(file.path, info);
    // Some file systems store whole seconds.
    newest =
        std::max(newest, nanos(info.st_ctim) + (info.st_ctim.tv_nsec == 0 ? 1'000'000'000 : 0));
  }
  is_unchanged_ = !hashes_everything_ && fingerprint == manifest_->copy->intact_fingerprint;
  if (is_unchanged_) return fingerprint;
  // The kernel stamps files with this clock. A second write within one tick gets the same ctime.
  timespec now{};
  if (::clock_gettime(CLOCK_REALTIME_COARSE, &now) != 0 || nanos(now) <= newest) return 0;
  return fingerprint;
}

bool ReleaseCheck::isCompiledAndGone(const protocol::ReleaseFile& file) const {
  struct stat info {};
  return isCompiled(file.path) && !manifest_->isImage() &&
         ::lstat((dir_ + "/" + file.path).c_str(), &info) != 0 && errno == ENOENT;
}

void ReleaseCheck::checkLink(const protocol::ReleaseFile& file) {
  std::string target(1001, '\0');
  const ssize_t length = ::readlink((dir_ + "/" + file.path).c_str(), target.data(), target.size());
  if (length < 0 || target.substr(0, static_cast<size_t>(length)) != file.link)
    differences_.push_back({file.path, "not the link that was installed"});
}

// Any other file in the tree of attributes would hide the verified content from containers.
void ReleaseCheck::checkStandIn(const protocol::ReleaseFile& file) {
  if (!checks_stand_ins_ || !file.path.starts_with(kImageContent)) return;
  const std::string tree = paths::join(dir_, paths::kImageAttributes);
  if (!isStandInFor(file, paths::join(tree, file.path.substr(kImageContent.size()))))
    differences_.push_back({file.path, "its entry in .attributes differs"});
}

bool ReleaseCheck::step(size_t budget) {
  while (next_ < manifest_->files.size()) {
    if (budget == 0) return false;
    const protocol::ReleaseFile& file = manifest_->files[next_];
    if (!current_) budget -= std::min(budget, kFileCost);
    if (!current_ && isCompiledAndGone(file)) {
      ++next_;
      continue;
    }
    if (!file.link.empty()) {
      checkLink(file);
    } else if (is_unchanged_ && manifest_->isImage()) {  // only root could have it open
      checkStandIn(file);
    } else {
      if (!current_)
        current_.emplace(manifest_->locate(dir_, file.path), file, cache_, manifest_->isImage());
      if (is_unchanged_) current_->skipHashing();
      if (!current_->step(budget)) return false;
      const mode_t public_mode = installedMode(file, /*is_private=*/false);
      if (!current_->problem().empty())
        differences_.push_back({file.path, current_->problem()});
      else if ((current_->info().st_mode & public_mode) != public_mode && !manifest_->isImage() &&
               !manifest_->isPrivate(file))
        differences_.push_back({file.path, describePermissions(current_->info())});
      else
        checkStandIn(file);
      current_.reset();
    }
    ++next_;
  }
  while (!unlisted_.empty()) {
    if (budget == 0) return false;
    budget -= std::min(budget, kFileCost);
    const std::string directory = std::move(unlisted_.back());
    unlisted_.pop_back();
    findExtras(directory);
  }
  return true;
}

// Those in which there should be something, directly below `relative`. The files are sorted.
std::vector<std::string> ReleaseCheck::subdirectories(const std::string& relative) const {
  const std::string prefix = relative.empty() ? "" : relative + "/";
  std::vector<std::string> found;
  auto file = manifest_->lowerBound(prefix);
  while (file != manifest_->files.end() && file->path.starts_with(prefix)) {
    const size_t slash = file->path.find('/', prefix.size());
    if (slash == std::string::npos) {
      ++file;
      continue;
    }
    found.push_back(file->path.substr(0, slash));
    file = manifest_->lowerBound(found.back() + '0');  // the character after '/'
  }
  return found;
}

// A library that was not installed could be loaded in place of the system's.
// A directory whose names were all known, and to which none was added since, is not read
// again: that would show in its times.
void ReleaseCheck::findExtras(const std::string& relative) {
  struct stat info {};
  const std::string path = relative.empty() ? dir_ : dir_ + "/" + relative;
  const bool known = cache_ && ::lstat(path.c_str(), &info) == 0;
  if (known && S_ISDIR(info.st_mode) && cache_->holds(info, manifest_->digest)) {
    for (std::string& sub : subdirectories(relative)) unlisted_.push_back(std::move(sub));
  } else if (listExtras(relative) && known) {
    cache_->add(info, manifest_->digest);
  }
}

// False also for a directory that should not be there, empty as it may be: what comes into it does
// not show in the times of the one above.
bool ReleaseCheck::listExtras(const std::string& relative) {
  const auto names = listDir(relative.empty() ? dir_ : dir_ + "/" + relative);
  if (!names) return false;  // missing files were reported one by one
  bool clean = true;
  for (const std::string& name : *names) {
    const std::string path = relative.empty() ? name : relative + "/" + name;
    const bool is_tree = path == paths::kImageRoot || path == paths::kImageAttributes;
    if (manifest_->find(path) || (is_tree && manifest_->isImage())) continue;
    struct stat info {};
    const bool directory =
        ::lstat((dir_ + "/" + path).c_str(), &info) == 0 && S_ISDIR(info.st_mode);
    const bool known = directory && manifest_->hasDirectory(path);
    if (differences_.size() > kMaxProblems) return false;
    clean &= known;
    if (directory && (known || name != kCompiled))
      unlisted_.push_back(path);
    else
      differences_.push_back({path, "not part of the release", true});
  }
  return clean;
}

const Difference* ReleaseCheck::altered() const {
  const auto found = std::find_if(differences_.begin(), differences_.end(),
                                  [](const Difference& one) { return !one.extra; });
  return found == differences_.end() ? nullptr : &*found;
}

void ReleaseCheck::removeCompiled() {
  const auto gone = [this](const Difference& one) {
    return isCompiled(one.path) && !manifest_->isImage() && removeTree(dir_ + "/" + one.path);
  };
  differences_.erase(std::remove_if(differences_.begin(), differences_.end(), gone),
                     differences_.end());
}

Result<Fd> openChecked(const std::string& path, const protocol::ReleaseFile& file,
                       InodeCache* cache) {
  FileCheck check(path, file, cache);
  size_t unlimited = SIZE_MAX;
  check.step(unlimited);
  if (!check.problem().empty()) return fail(Code::kCorrupt, "{}: {}", path, check.problem());
  Fd fd = check.takeFd();
  if (::lseek(fd.get(), 0, SEEK_SET) < 0) return failErrno(errno, path);
  return fd;
}

}  // namespace cctl::shim
