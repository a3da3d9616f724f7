// Whether what lies on the disk is what was installed.
#pragma once

#include <sys/stat.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/digest.h"
#include "base/fd.h"
#include "shim/releases/release_manifest.h"

namespace cctl::shim {

// Files once hashed, and directories once looked through, that are unchanged since, by (device,
// inode, size, mtime, ctime). In memory only.
class InodeCache {
 public:
  explicit InodeCache(const Clock& clock) : clock_(clock) {}
  bool holds(const struct stat& info, const std::string& sha256) const;
  // Kept only when the last change is old enough that a later one must show in ctime, whose
  // resolution is that of the kernel's tick.
  void add(const struct stat& info, const std::string& sha256);
  // What is about to be removed: its inode will be another's.
  void forget(const std::string& path);

 private:
  struct Seen {
    int64_t size = 0;
    int64_t mtime = 0;  // nanoseconds
    int64_t ctime = 0;
    std::string sha256;
    bool operator==(const Seen&) const = default;
  };
  static Seen seenAs(const struct stat& info, const std::string& sha256);

  const Clock& clock_;
  std::map<std::pair<uint64_t, uint64_t>, Seen> entries_;
};

// Opens without following links and says kCorrupt unless it is a regular file with this content
// that nobody has open for writing.
class FileCheck {
 public:
  // The file of an image has the mode that the image gives it.
  FileCheck(std::string path, const protocol::ReleaseFile& file, InodeCache* cache,
            bool of_image = false);
  // Hashes at most `budget` bytes and takes them off it; true when done.
  bool step(size_t& budget);
  void skipHashing() { done_ = true; }
  const std::string& problem() const { return problem_; }
  const struct stat& info() const { return info_; }
  Fd takeFd() { return std::move(fd_); }

 private:
  void open();
  void finish();

  std::string path_;
  const protocol::ReleaseFile& file_;
  InodeCache* cache_;
  bool of_image_;
  Fd fd_;
  struct stat info_ {};
  Sha256 sha_;
  std::string problem_;
  bool done_ = false;
  int attempts_ = 0;
};

// Where a release on the disk is not what was installed.
struct Difference {
  std::string path;
  std::string what;    // "content differs"
  bool extra = false;  // it came beside what was installed
  std::string text() const { return path + ": " + what; }
};

// All files of a release, and nothing beside them. Cut into slices so that an event loop can go on
// in between.
class ReleaseCheck {
 public:
  // Without a cache everything is hashed anew. `cache` must outlive it.
  ReleaseCheck(std::string dir, std::shared_ptr<const ReleaseManifest> manifest, InodeCache* cache);
  static constexpr size_t kSlice = 16u << 20;     // a budget for one turn of the loop
  static constexpr size_t kFileCost = 32u << 10;  // of opening a file, as bytes of a budget
  // Checks only the listed files. Call it before step().
  void ignoreExtras() { unlisted_.clear(); }
  // For an image whose tree has just been built. Call it before step().
  void ignoreStandIns() { checks_stand_ins_ = false; }
  // Returns a fingerprint of the files' inodes, sizes and times, or 0 if a change could go
  // unnoticed. If it is the release's `intact_fingerprint`, step() then hashes nothing.
  uint64_t compareFingerprint();
  bool hashesEverything() const { return hashes_everything_; }
  const ReleaseManifest& release() const { return *manifest_; }
  bool hasManyFiles() const { return manifest_->hasManyFiles(); }
  // Hashes at most about `budget` bytes; true when all is checked.
  bool step(size_t budget);
  // Empty: exact. Complete once step() has returned true.
  const std::vector<Difference>& differences() const { return differences_; }
  // The first that is more than something beside what was installed; null: none.
  const Difference* altered() const;
  // Before a start: what Python compiled for itself would run in place of the sources that were
  // checked. It goes, where it differs from what was installed, and is a difference no more: what
  // Python can compile anew may be missing.
  void removeCompiled();

 private:
  bool isCompiledAndGone(const protocol::ReleaseFile& file) const;
  void checkLink(const protocol::ReleaseFile& file);
  void checkStandIn(const protocol::ReleaseFile& file);
  void findExtras(const std::string& relative);
  bool listExtras(const std::string& relative);
  std::vector<std::string> subdirectories(const std::string& relative) const;

  std::string dir_;
  std::shared_ptr<const ReleaseManifest> manifest_;
  std::shared_ptr<bool> tree_pin_ = manifest_->copy->tree_pin;
  InodeCache* cache_;
  bool hashes_everything_;
  bool checks_stand_ins_;
  bool is_unchanged_ = false;
  size_t next_ = 0;
  std::optional<FileCheck> current_;
  std::vector<std::string> unlisted_ = {""};  // directories yet to be searched for extras
  std::vector<Difference> differences_;
};

// The checked file, open: what this descriptor leads to is what was checked.
[[nodiscard]] Result<Fd> openChecked(const std::string& path, const protocol::ReleaseFile& file,
                                     InodeCache* cache);

}  // namespace cctl::shim
