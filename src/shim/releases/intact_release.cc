#include "shim/releases/intact_release.h"

#include <sys/stat.h>
#include <unistd.h>

#include "shim/releases/fingerprint.h"

namespace cctl::shim {
namespace {

constexpr size_t kCostOfStat = 4U << 10U;  // as bytes of a budget

// All zero for a missing file.
struct stat statusAt(TreeCursor::Entry entry) {
  struct stat info{};
  if (::fstatat(entry.dir, entry.name, &info, AT_SYMLINK_NOFOLLOW) != 0) return {};
  return info;
}

uint64_t stampWithoutCtime(struct stat info) {
  info.st_ctim = {};
  return fingerprintOf("", info);
}

}  // namespace

IntactRelease::IntactRelease(std::shared_ptr<const ReleaseManifest> release, const std::string& dir)
    : release_(std::move(release)), expected_(release_->copy->intact_fingerprint), cursor_(dir) {}

bool IntactRelease::survey(size_t budget) {
  while (stamps_.size() < release_->files.size()) {
    if (budget == 0) return false;
    budget -= std::min(budget, kCostOfStat);
    const protocol::ReleaseFile& file = release_->files[stamps_.size()];
    const struct stat info = statusAt(cursor_.at(file.path));
    if (file.link.empty()) found_ += fingerprintOf(file.path, info);
    stamps_.push_back(stampWithoutCtime(info));
  }
  return true;
}

std::optional<uint64_t> IntactRelease::link(const protocol::ReleaseFile& file, TreeCursor& target) {
  const protocol::ReleaseFile* own = release_->find(file.path);
  if (found_ != expected_ || own == nullptr || *own != file || !file.link.empty())
    return std::nullopt;
  const TreeCursor::Entry from = cursor_.at(file.path);
  const TreeCursor::Entry to = target.at(file.path);
  if (::linkat(from.dir, from.name, to.dir, to.name, 0) != 0) return std::nullopt;
  const struct stat info = statusAt(to);
  if (stampWithoutCtime(info) == stamps_[static_cast<size_t>(own - release_->files.data())] &&
      info.st_mode == (S_IFREG | (file.executable ? 0555U : 0444U)) && info.st_uid == 0)
    return fingerprintOf(file.path, info);
  ::unlinkat(to.dir, to.name, 0);
  return std::nullopt;
}

uint64_t IntactRelease::renewedFingerprint() {
  if (found_ != expected_) return 0;
  uint64_t fingerprint = 0;
  for (size_t i = 0; i < stamps_.size(); ++i) {
    const protocol::ReleaseFile& file = release_->files[i];
    const struct stat info = statusAt(cursor_.at(file.path));
    if (stampWithoutCtime(info) != stamps_[i]) return 0;
    if (file.link.empty()) fingerprint += fingerprintOf(file.path, info);
  }
  return fingerprint;
}

}  // namespace cctl::shim
