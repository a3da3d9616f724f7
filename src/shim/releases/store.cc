#include "shim/releases/store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/file_list.h"
#include "shim/image/image_mount.h"
#include "shim/os/sealed_file.h"
#include "shim/persist/leftovers.h"
#include "shim/releases/fingerprint.h"
#include "shim/releases/image_root.h"
#include "shim/releases/inode_room.h"
#include "shim/releases/packs.h"
#include "shim/releases/private_files.h"
#include "shim/releases/shared_images.h"

namespace cctl::shim {
namespace {

using protocol::ReleaseFile;

constexpr size_t kChunk = 256u << 10;
constexpr uint64_t kWritebackEvery = 8u << 20;
constexpr uint64_t kSpareBytes = 4u << 20;  // for the shim's own files
constexpr uint64_t kBytesOfLink = 1024;     // an estimate of its part in the directories

std::string parentOf(const std::string& path) { return path.substr(0, path.rfind('/')); }

// Directories of `dir`, deepest first.
void collectDirs(const std::string& dir, std::vector<std::string>& found) {
  const auto names = listDir(dir);
  if (!names) return;
  for (const std::string& name : *names) {
    struct stat info {};
    const std::string path = dir + "/" + name;
    if (::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode)) collectDirs(path, found);
  }
  found.push_back(dir);
}

// The record of a large release has no files, but the SHA-256 of its file list.
Result<ReleaseManifest> readListedRecord(const std::string& root, const Json& record) {
  CCTL_TRY(auto head, protocol::decode<protocol::PushRequest>(record));
  const std::string path = paths::releaseFileList(root, head.service, head.version);
  CCTL_TRY(std::string text, readFile(path, protocol::kMaxFileListBytes));
  if (record["list_sha256"] != sha256Hex(text))
    return fail(Code::kCorrupt, "{}: its checksum does not hold", path);
  CCTL_CHECK(protocol::takeFileLines(text, head.files));
  return ReleaseManifest{head.service, head.version,  head.digest,       std::move(head.files),
                         head.share,   head.programs, head.private_paths};
}

// One that has a file of the same path, mode and content; else null.
const ReleaseManifest* releaseHaving(
    const std::vector<std::shared_ptr<const ReleaseManifest>>& releases, const ReleaseFile& file) {
  if (!file.link.empty()) return nullptr;
  for (const auto& other : releases)
    if (const ReleaseFile* same = other->find(file.path); same != nullptr && *same == file)
      return other.get();
  return nullptr;
}

bool hasLinkedFile(const ReleaseManifest& release, const std::string& dir) {
  return ::geteuid() == 0 && !release.isImage() &&
         std::ranges::any_of(release.files, [&](const ReleaseFile& file) {
           struct stat info {};
           return ::lstat(paths::join(dir, file.path).c_str(), &info) == 0 && info.st_nlink > 1;
         });
}

// Such a tree changes the attributes of the release's files.
bool hasWholeImageTree(const ReleaseManifest& release, const std::string& dir) {
  return release.isImage() && exists(paths::join(dir, paths::kImageRoot));
}

}  // namespace

// ---- Incoming ----------------------------------------------------------------------------------

Incoming::Incoming(Store& store, ReleaseManifest manifest, std::vector<ReleaseFile> order)
    : store_(store),
      manifest_(std::move(manifest)),
      order_(std::move(order)),
      dir_(paths::incomingReleaseDir(store.root_, manifest_.service, randomHex(8))) {}

Incoming::~Incoming() {
  if (finished_) return;
  file_.reset();
  // Nobody can be told any more; a leftover is removed at the next start of the shim.
  [[maybe_unused]] const auto removed = store_.removeFiles(manifest_, dir_);
}

void Incoming::chooseSources() {
  for (const ReleaseManifest* other : store_.releases(manifest_.service))
    others_.push_back(store_.share(other->service, other->version));
  // The processes of an application have the same release.
  for (const auto& [key, other] : store_.releases_)
    if (other->service != manifest_.service && other->version == manifest_.version &&
        other->digest == manifest_.digest)
      others_.push_back(other);
  const bool is_image = manifest_.isImage();
  for (const auto& [key, other] : store_.releases_) {
    if (!manifest_.share || !other->share || other->isImage() != is_image ||
        hasWholeImageTree(*other, store_.dirOf(*other)))
      continue;
    if (std::ranges::count(others_, other) > 0)
      sharing_.push_back(other);
    else if (is_image)
      foreign_.push_back(other);
  }
  // Another process comes before the service's own versions, which may be unshared copies.
  const auto process = std::ranges::find_if(
      sharing_, [this](const auto& other) { return other->service != manifest_.service; });
  const bool follows_process = !is_image && process != sharing_.end();
  if (follows_process) std::iter_swap(sharing_.begin(), process);
  const auto base =
      follows_process ? sharing_.front() : store_.findIntactRelease(manifest_.service);
  if (std::ranges::count(sharing_, base) > 0) base_.emplace(base, store_.dirOf(*base));
}

bool Incoming::endsSharing() const {
  return installed_ && installed_->share && !manifest_.share && !manifest_.isImage();
}

Result<void> Incoming::begin() {
  chooseSources();
  CCTL_CHECK(checkSpace());
  CCTL_CHECK(makeDirs(parentOf(dir_)));
  if (::mkdir(dir_.c_str(), 0700) != 0) return failErrno(errno, dir_);
  return {};
}

Result<void> Incoming::checkSpace() const {
  CCTL_TRY(const FreeSpace space, freeSpaceOf(store_.root_));
  uint64_t need = kSpareBytes;
  uint64_t inodes = countDirectories(manifest_);
  // The tree of an image has its directories again, and a stand-in for each file.
  if (manifest_.isImage() && !installed_) inodes += inodes + manifest_.files.size();
  for (const ReleaseFile& file : manifest_.files) {
    const bool is_linked = releaseHaving(sharing_, file) != nullptr;
    need += is_linked ? kBytesOfLink : file.size + space.block_size;
    inodes += is_linked ? 0 : 1;
  }
  if (need <= space.bytes)
    return checkInodeRoom(store_.root_, manifest_, inodes, InodeUse::kInstallation);
  return fail(
      Code::kNoSpace, "{} {} needs {} on the disk of {}, which has {} free{}", manifest_.service,
      manifest_.version, humanSize(need), store_.root_, humanSize(space.bytes),
      store_.releases_.size() > 2 ? "; 'clusterctl release prune --keep 2' removes old releases"
                                  : "");
}

bool Incoming::linkFrom(const ReleaseManifest* other, const ReleaseFile& file,
                        const std::string& path) const {
  // A release that was replaced meanwhile may have stopped sharing its files.
  if (other == nullptr || store_.find(other->service, other->version) != other ||
      manifest_.isPrivate(file))
    return false;
  const std::string source = paths::join(store_.dirOf(*other), file.path);
  const mode_t mode = S_IFREG | (file.executable ? 0555U : 0444U);
  struct stat info {};
  return ::lstat(source.c_str(), &info) == 0 && info.st_mode == mode && info.st_uid == 0 &&
         ::link(source.c_str(), path.c_str()) == 0;
}

bool Incoming::linkUnread(const ReleaseFile& file) {
  if (manifest_.isPrivate(file)) return false;
  const std::optional<uint64_t> fingerprint = base_ ? base_->link(file, cursor_) : std::nullopt;
  manifest_.copy->intact_fingerprint += fingerprint.value_or(0);
  return fingerprint.has_value();
}

// These files were received all the same. Otherwise, the number of bytes sent would show a token
// which files another application has.
Result<void> Incoming::shareWithOtherServices() const {
  const std::string fresh = dir_ + "-link";
  for (const uint32_t index : unshared_) {
    const ReleaseFile& file = order_[index];
    if (!linkFrom(releaseHaving(foreign_, file), file, fresh)) continue;
    const std::string path = paths::join(dir_, file.path);
    if (openChecked(fresh, file, nullptr)) {
      struct stat received {};
      struct stat shared {};
      if (::lstat(path.c_str(), &received) != 0 || ::rename(fresh.c_str(), path.c_str()) != 0 ||
          ::lstat(path.c_str(), &shared) != 0)
        return failErrno(errno, path);
      manifest_.copy->intact_fingerprint +=
          fingerprintOf(file.path, shared) - fingerprintOf(file.path, received);
    }
    ::unlink(fresh.c_str());
  }
  return {};
}

// The installed directories must stay, because running processes work in them or have mounted them.
Result<void> Incoming::repairInPlace() const {
  const std::string installed = store_.dirOf(manifest_);
  CCTL_TRY(const Fd top, cctl::openFile(installed, O_RDONLY | O_DIRECTORY));
  for (const Difference& one : damaged_)
    if (one.extra) CCTL_CHECK(removeTree(paths::join(installed, one.path)));
  for (const Difference& one : damaged_) {
    if (one.extra) continue;
    const std::string path = paths::join(installed, one.path);
    CCTL_CHECK(isDirectory(path) ? removeTree(path) : makeDirs(parentOf(path), 0500));
    if (::rename(paths::join(dir_, one.path).c_str(), path.c_str()) != 0)
      return failErrno(errno, path);
  }
  if (hasImageRoot(installed)) CCTL_CHECK(ensureImageRoot(*installed_, installed));
  if (::syncfs(top.get()) != 0) return failErrno(errno, installed);
  return {};
}

Result<void> Incoming::makeDirectoryOrLink(const ReleaseFile& file) {
  const std::string path = dir_ + "/" + file.path;
  if (std::string parent = parentOf(path); parent != last_parent_) {
    CCTL_CHECK(makeDirs(parent));
    last_parent_ = std::move(parent);
  }
  if (!file.link.empty() && ::symlink(file.link.c_str(), path.c_str()) != 0)
    return failErrno(errno, path);
  return {};
}

std::string Incoming::pathOfContent(const std::string& sha256) const {
  const auto found = contents_.find(sha256);
  if (found == contents_.end()) return {};
  const auto [release, other] = found->second;
  return release->locate(store_.dirOf(*release), other->path);
}

void Incoming::takeNeed(uint32_t index) {
  needed_.push_back(index);
  ++reuse_next_;
}

Result<bool> Incoming::reuse(size_t budget) {
  if (check_) {
    if (!check_->step(budget)) return false;
    check_->removeCompiled();
    const Difference* altered = check_->altered();
    if (!altered && !endsSharing()) return true;
    if (altered) {
      damage_ = altered->text();
      // Damage need not show in a fingerprint, and other versions may share the file.
      for (const ReleaseManifest* other : store_.releases(manifest_.service))
        other->copy->intact_fingerprint = 0;
      damaged_ = check_->differences();
    }
    check_.reset();
    CCTL_CHECK(begin());
  }
  if (indexed_ < others_.size()) {  // one version in each call
    const ReleaseManifest& other = *others_[indexed_++];
    for (const ReleaseFile& file : other.files) contents_.try_emplace(file.sha256, &other, &file);
    return false;
  }
  if (base_ && !base_->survey(budget)) return false;
  while (reuse_next_ < order_.size()) {
    if (budget == 0) return false;
    const ReleaseFile& file = order_[reuse_next_];
    if (!source_ && !linked_) {
      budget -= std::min(budget, ReleaseCheck::kFileCost);
      CCTL_CHECK(makeDirectoryOrLink(file));
      if (linkUnread(file)) {
        ++reuse_next_;
        continue;
      }
      if (std::string path = paths::join(dir_, file.path);
          linkFrom(releaseHaving(sharing_, file), file, path))
        linked_.emplace(std::move(path), file, nullptr);
      else
        unshared_.push_back(reuse_next_);
    }
    if (linked_) {
      if (!linked_->step(budget)) return false;
      const bool is_intact = linked_->problem().empty();
      if (is_intact)
        manifest_.copy->intact_fingerprint += fingerprintOf(file.path, linked_->info());
      linked_.reset();
      if (is_intact) {
        ++reuse_next_;
        continue;
      }
      CCTL_CHECK(removeTree(paths::join(dir_, file.path)));
    }
    if (!file.link.empty()) {
      ++reuse_next_;
      continue;
    }
    if (!source_) {
      const std::string path = pathOfContent(file.sha256);
      if (!path.empty())
        source_.reset(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK));
      if (!source_) {
        takeNeed(reuse_next_);
        continue;
      }
      CCTL_CHECK(openFile(file));
    }
    CCTL_TRY(const bool copied, copySome(budget));
    if (!copied) return false;
  }
  return openNext().transform([] { return true; });
}

// True when the file at reuse_next_ is done with: copied, or, when its copy elsewhere has changed
// on the disk, asked for.
Result<bool> Incoming::copySome(size_t& budget) {
  const ReleaseFile& file = order_[reuse_next_];
  std::string buffer(std::min<uint64_t>(file.size + 1, kChunk), '\0');
  while (budget > 0) {
    const ssize_t got = ::read(source_.get(), buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got > 0 && written_ + static_cast<uint64_t>(got) <= file.size) {
      CCTL_CHECK(write({buffer.data(), static_cast<size_t>(got)}));
      budget -= std::min(budget, static_cast<size_t>(got));
      continue;
    }
    source_.reset();
    if (got == 0 && closeFile(file)) {
      ++reuse_next_;
      return true;
    }
    file_.reset();
    if (::unlink((dir_ + "/" + file.path).c_str()) != 0) return failErrno(errno, file.path);
    takeNeed(reuse_next_);
    return true;
  }
  return false;
}

Result<void> Incoming::openFile(const ReleaseFile& file) {
  const std::string path = dir_ + "/" + file.path;
  CCTL_TRY(file_, cctl::openFile(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, 0600));
  sha_ = Sha256();
  written_ = 0;
  return {};
}

Result<void> Incoming::write(std::string_view bytes) {
  const uint64_t before = written_;
  if (auto put = writeAll(file_.get(), bytes); !put) {
    if (put.error().code != Code::kNoSpace) return put;
    return fail(Code::kNoSpace, "the disk of {} is full; nothing of {} {} was kept", store_.root_,
                manifest_.service, manifest_.version);
  }
  sha_.update(bytes);
  written_ += bytes.size();
  // Lets the disk begin early, so that the fsync at the end is short.
  if (before / kWritebackEvery != written_ / kWritebackEvery)
    ::sync_file_range(file_.get(), 0, 0, SYNC_FILE_RANGE_WRITE);
  return {};
}

Result<void> Incoming::closeFile(const ReleaseFile& file) {
  if (sha_.hex() != file.sha256 || written_ != file.size)
    return fail(Code::kCorrupt, "{}: what arrived does not have the SHA-256 that was announced",
                file.path);
  if (::fchmod(file_.get(), installedMode(file, manifest_.isPrivate(file))) != 0)
    return failErrno(errno, file.path);
  if (struct stat info{}; ::fstat(file_.get(), &info) == 0)
    manifest_.copy->intact_fingerprint += fingerprintOf(file.path, info);
  // seal() syncs many files at once.
  if (!manifest_.hasManyFiles() && ::fsync(file_.get()) != 0) return failErrno(errno, file.path);
  file_.reset();
  return {};
}

// Opens the next needed file; those without content are done at once.
Result<void> Incoming::openNext() {
  while (need_next_ < needed_.size() && !file_) {
    const ReleaseFile& file = order_[needed_[need_next_]];
    CCTL_CHECK(openFile(file));
    if (file.size > 0) return {};
    CCTL_CHECK(closeFile(file));
    ++need_next_;
  }
  return {};
}

Result<void> Incoming::feed(std::string_view bytes) {
  received_ += bytes.size();
  while (!bytes.empty()) {
    if (need_next_ >= needed_.size())
      return fail(Code::kCorrupt, "more bytes than the files that were asked for");
    const ReleaseFile& file = order_[needed_[need_next_]];
    const auto part = static_cast<size_t>(std::min<uint64_t>(bytes.size(), file.size - written_));
    CCTL_CHECK(write(bytes.substr(0, part)));
    bytes.remove_prefix(part);
    if (written_ < file.size) return {};
    CCTL_CHECK(closeFile(file));
    ++need_next_;
    CCTL_CHECK(openNext());
  }
  return {};
}

Result<void> Incoming::unpack(const std::string& pack) {
  CCTL_CHECK(decodePack(
      pack, [this](const std::string& sha256) { return pathOfContent(sha256); },
      [this](std::string_view bytes) { return feed(bytes); }));
  if (need_next_ < needed_.size()) return fail(Code::kCorrupt, "the pack is incomplete");
  return seal();
}

void Incoming::markUnpacked() {
  file_.reset();
  need_next_ = needed_.size();
  markSealed();
}

void Incoming::markSealed() {
  manifest_.copy->intact_fingerprint = *sealed_fingerprint_;
  sealed_ = true;
}

Result<void> Incoming::seal() {
  CCTL_CHECK(shareWithOtherServices());
  *sealed_fingerprint_ = manifest_.copy->intact_fingerprint;
  std::set<std::string> dirs = {dir_};
  for (const ReleaseFile& file : manifest_.files)
    for (std::string dir = parentOf(dir_ + "/" + file.path); dirs.insert(dir).second;)
      dir = parentOf(dir);
  for (const std::string& dir : dirs) {
    if (!manifest_.hasManyFiles()) CCTL_CHECK(syncDir(dir));
    if (::chmod(dir.c_str(), manifest_.isImage() ? 0500 : 0555) != 0) return failErrno(errno, dir);
  }
  if (!manifest_.hasManyFiles()) return {};
  CCTL_TRY(const Fd top, cctl::openFile(dir_, O_RDONLY | O_DIRECTORY));
  if (::syncfs(top.get()) != 0) return failErrno(errno, dir_);
  return {};
}

Result<bool> Incoming::finish() {
  if (check_) return false;
  if (need_next_ < needed_.size())
    return fail(Code::kCorrupt, "the release ended before {}", order_[needed_[need_next_]].path);
  if (!sealed_) CCTL_CHECK(seal());
  const std::string dir = store_.dirOf(manifest_);
  const bool is_shared = !sharedImageAt(dir).empty() && isDirectory(dir);
  const bool is_there =
      installed_ && installed_.get() == store_.find(manifest_.service, manifest_.version);
  if (is_there && manifest_.isImage() && (is_shared || hasBuiltAttribute(imageTreeOf(dir)))) {
    CCTL_CHECK(repairInPlace());
    return true;
  }
  if (is_there && damage_.empty() && endsSharing()) {
    for (const ReleaseFile& file : manifest_.files)
      if (file.link.empty()) damaged_.push_back({file.path, "shared"});
    CCTL_CHECK(repairInPlace());
    CCTL_CHECK(store_.writeRecord(manifest_));
    store_.add(manifest_);
    return true;
  }
  CCTL_TRY(const bool installed, store_.install(manifest_, dir_, installed_.get()));
  finished_ = installed;
  return installed;
}

// ---- Store -------------------------------------------------------------------------------------

Store::Store(std::string root, const Clock& clock, Background* remover)
    : root_(std::move(root)), clock_(clock), cache_(clock), remover_(remover) {}

// If the child process fails, the next start of the shim removes the rest.
Result<void> Store::removeFiles(const ReleaseManifest& release, const std::string& dir) {
  if (remover_ == nullptr || !release.hasManyFiles()) return removeTree(dir);
  const auto heir = release.share ? findIntactRelease(release.service) : nullptr;
  if (!heir) {
    remover_->begin([dir] { return removeTree(dir).has_value(); });
    return {};
  }
  // The removal changes the ctime of shared files, so the next deploy would hash them all.
  const SharedNumber renewed = makeSharedNumber();
  remover_->begin(
      [this, dir, heir, renewed] {
        IntactRelease intact(heir, dirOf(*heir));
        intact.survey(SIZE_MAX);
        if (!removeTree(dir)) return false;
        *renewed = intact.renewedFingerprint();
        return true;
      },
      [copy = heir->copy, renewed](bool /*removed*/) {
        if (*renewed != 0 && copy->intact_fingerprint != 0) copy->intact_fingerprint = *renewed;
      });
  return {};
}

std::shared_ptr<const ReleaseManifest> Store::findIntactRelease(const std::string& service) const {
  std::shared_ptr<const ReleaseManifest> newest;
  for (const auto& [key, one] : releases_)
    if (key.first == service && one->copy->intact_fingerprint != 0 &&
        (!newest || installedAt(*one) >= installedAt(*newest)))
      newest = one;
  return newest;
}

std::optional<WallTime> Store::installedAt(const ReleaseManifest& release) const {
  struct stat record {};
  if (::stat(recordPath(release.service, release.version).c_str(), &record) != 0)
    return std::nullopt;
  return WallTime(Millis(record.st_mtim.tv_sec * 1'000 + record.st_mtim.tv_nsec / 1'000'000));
}

std::shared_ptr<const ReleaseManifest> Store::findInAnyService(const std::string& version,
                                                               const std::string& digest) const {
  for (const auto& [key, one] : releases_)
    if (one->version == version && one->digest == digest) return one;
  return nullptr;
}

// One file stands for all. A wrong answer only makes a later verification hash the files again.
bool Store::hasSameInodes(const ReleaseManifest& one, const ReleaseManifest& other) const {
  if (one.service == other.service || one.version != other.version || !one.share || !other.share ||
      one.isImage() || one.files != other.files)
    return false;
  // Each has its own copy of a private file, and so its own fingerprint.
  if (std::ranges::any_of(one.files, std::bind_front(&ReleaseManifest::isPrivate, &one)))
    return false;
  const auto file = std::ranges::find(one.files, std::string(), &ReleaseFile::link);
  struct stat ours {};
  struct stat theirs {};
  return file != one.files.end() &&
         ::lstat(paths::join(dirOf(one), file->path).c_str(), &ours) == 0 &&
         ::lstat(paths::join(dirOf(other), file->path).c_str(), &theirs) == 0 &&
         ours.st_ino == theirs.st_ino;
}

// Processes that share their files also share what is known of them, so one verification serves
// all. New links have changed the files' ctime, which only the newest fingerprint knows.
void Store::add(ReleaseManifest manifest) {
  for (const auto& [key, other] : releases_) {
    if (!hasSameInodes(manifest, *other)) continue;
    other->copy->intact_fingerprint = manifest.copy->intact_fingerprint;
    manifest.copy = other->copy;
    break;
  }
  const Key key{manifest.service, manifest.version};
  releases_[key] = std::make_shared<ReleaseManifest>(std::move(manifest));
}

std::shared_ptr<const ReleaseManifest> Store::findTwin(const std::string& service,
                                                       const std::string& version,
                                                       const std::string& digest) const {
  if (find(service, version) || exists(paths::releaseDir(root_, service, version))) return nullptr;
  for (const auto& [key, other] : releases_)
    if (other->version == version && other->digest == digest && other->share && other->isImage())
      return other;
  return nullptr;
}

Result<void> Store::installTwin(const ReleaseManifest& twin, const std::string& service) {
  if (findTwin(service, twin.version, twin.digest).get() != &twin)
    return fail(Code::kNotFound, "the releases have changed meanwhile");
  ReleaseManifest own = twin;
  own.service = service;
  const std::string link = paths::incomingReleaseDir(root_, service, randomHex(8));
  CCTL_CHECK(linkSharedImage(root_, dirOf(twin), link));
  const Result<bool> installed = install(own, link, nullptr);
  ::unlink(link.c_str());
  return installed.transform([](bool) {});
}

Result<void> Store::removeStandIns(const ReleaseManifest& image) {
  const std::string tree = paths::join(dirOf(image), paths::kImageAttributes);
  const std::string aside =
      paths::incomingReleaseDir(root_, image.service, "removed-" + randomHex(8));
  if (::rename(tree.c_str(), aside.c_str()) != 0) return failErrno(errno, tree);
  if (remover_ == nullptr) return removeTree(aside);
  remover_->begin([aside] { return removeTree(aside).has_value(); });
  return {};
}

std::string Store::recordPath(const std::string& service, const std::string& version) const {
  return paths::releaseRecord(root_, service, version);
}

std::string Store::dirOf(const ReleaseManifest& manifest) const {
  return paths::releaseDir(root_, manifest.service, manifest.version);
}

void Store::load() {
  problems_ = removeLeftovers(root_);
  removeStalePacks(root_, clock_.wall());
  for (const std::string& image : orphanImages(root_))
    if (auto removed = removeTree(image); !removed) problems_.push_back(removed.error().message);
  if (auto loaded = loadRecords(); !loaded) problems_.push_back(loaded.error().message);
}

Result<void> Store::loadRecords() {
  CCTL_CHECK(makeDirs(paths::servicesDir(root_)));
  CCTL_CHECK(makeDirs(paths::releaseRecordsDir(root_), 0700));
  CCTL_TRY(const auto names, listDir(paths::releaseRecordsDir(root_)));
  for (const std::string& name : names)
    if (auto loaded = loadRecord(name); !loaded) problems_.push_back(loaded.error().message);
  return {};
}

Result<void> Store::loadRecord(const std::string& name) {
  if (!name.ends_with(".json")) return {};  // a temporary name: a write that was cut off
  CCTL_TRY(const Json json,
           readSealed(paths::join(paths::releaseRecordsDir(root_), name), "release"));
  CCTL_TRY(ReleaseManifest manifest,
           json.contains("list_sha256") ? readListedRecord(root_, json) : decodeManifest(json));
  // Recorded first, moved into place second: without the directory the push never ended.
  if (!isDirectory(dirOf(manifest))) return {};
  if (const std::string image = sharedImageAt(dirOf(manifest)); !image.empty())
    for (const auto& [other_key, other] : releases_)
      if (other->digest == manifest.digest && sharedImageAt(dirOf(*other)) == image)
        manifest.copy = other->copy;
  add(std::move(manifest));
  return {};
}

bool Store::restoreRecords() {
  bool missing = false;
  for (const auto& [key, manifest] : releases_) {
    if (exists(recordPath(key.first, key.second))) continue;
    missing = true;
    // What cannot be written is found missing again.
    [[maybe_unused]] const auto written = writeRecord(*manifest);
  }
  return missing;
}

Result<void> Store::writeRecord(const ReleaseManifest& manifest) const {
  CCTL_CHECK(makeDirs(paths::releaseRecordsDir(root_), 0700));
  const std::string path = recordPath(manifest.service, manifest.version);
  if (!manifest.needsFileList())
    return writeSealed(path, "release", encodeManifest(manifest), Sync::kYes);
  std::string list;
  for (const ReleaseFile& file : manifest.files) protocol::appendFileLine(file, list);
  CCTL_CHECK(
      replaceFile(paths::releaseFileList(root_, manifest.service, manifest.version), list, 0600));
  Json record = encodeManifest({manifest.service,
                                manifest.version,
                                manifest.digest,
                                {},
                                manifest.share,
                                manifest.programs,
                                manifest.private_paths});
  record["list_sha256"] = sha256Hex(list);
  return writeSealed(path, "release", record, Sync::kYes);
}

// Out of sight, under a name that the next start cleans up. Somebody may have removed it already.
Result<std::string> Store::setAside(const ReleaseManifest& release) {
  const std::string aside =
      paths::incomingReleaseDir(root_, release.service, "removed-" + randomHex(8));
  if (::rename(dirOf(release).c_str(), aside.c_str()) != 0 && errno != ENOENT)
    return failErrno(errno, dirOf(release));
  return aside;
}

Result<void> Store::discard(const ReleaseManifest& release, const std::string& aside) {
  if (const std::string name = sharedImageAt(aside); !name.empty()) {
    CCTL_CHECK(removeTree(aside));
    const std::string image = paths::join(paths::sharedImagesDir(root_), name);
    if (std::ranges::count(orphanImages(root_), image) == 0) return {};
    return discard(release, image);
  }
  if (release.hasManyFiles()) {  // only executables were opened through the cache
    for (const ReleaseFile& file : release.files)
      if (file.executable) cache_.forget(aside + "/" + file.path);
    return removeFiles(release, aside);
  }
  for (const ReleaseFile& file : release.files) cache_.forget(aside + "/" + file.path);
  std::vector<std::string> dirs;
  collectDirs(aside, dirs);
  for (const std::string& dir : dirs) cache_.forget(dir);
  return removeTree(aside);
}

// A record without its directory is that of a push that never ended.
Result<void> Store::remove(const std::string& service, const std::string& version) {
  const auto release = share(service, version);
  if (!release) return {};
  CCTL_TRY(const std::string aside, setAside(*release));
  CCTL_CHECK(syncDir(paths::serviceDir(root_, service)));
  CCTL_CHECK(removeTree(recordPath(service, version)));
  CCTL_CHECK(removeTree(paths::releaseFileList(root_, service, version)));
  CCTL_CHECK(removeTree(paths::releaseSignatures(root_, service, version)));
  releases_.erase({service, version});
  return discard(*release, aside);
}

Result<void> Store::keepSignatures(const protocol::SignaturesRequest& request) {
  const std::string& service = request.service;
  const std::string& version = request.version;
  if (find(service, version) == nullptr)
    return fail(Code::kNotFound, "{} {} is not on this host", service, version);
  const std::vector<std::string> before = signatures(service, version);
  std::vector<std::string> kept = before;
  for (const std::string& text : request.signatures) {
    if (text.size() > kLongestSignature)
      return fail(Code::kRefused, "too long for a signature: {} bytes at most", kLongestSignature);
    if (std::find(kept.begin(), kept.end(), text) == kept.end()) kept.push_back(text);
  }
  if (kept.size() > kMostSignatures)
    kept.erase(kept.begin(), kept.end() - static_cast<std::ptrdiff_t>(kMostSignatures));
  if (kept == before) return {};
  return writeSealed(paths::releaseSignatures(root_, service, version), "signatures", Json(kept),
                     Sync::kYes);
}

std::vector<std::string> Store::signatures(const std::string& service,
                                           const std::string& version) const {
  std::vector<std::string> texts;
  const auto json = readSealed(paths::releaseSignatures(root_, service, version), "signatures");
  if (!json || !json->is_array()) return texts;
  for (const Json& text : *json)
    if (text.is_string()) texts.push_back(text.get<std::string>());
  return texts;
}

const ReleaseManifest* Store::find(const std::string& service, const std::string& version) const {
  const auto found = releases_.find({service, version});
  return found == releases_.end() ? nullptr : found->second.get();
}

std::shared_ptr<const ReleaseManifest> Store::share(const std::string& service,
                                                    const std::string& version) const {
  const auto found = releases_.find({service, version});
  return found == releases_.end() ? nullptr : found->second;
}

std::vector<const ReleaseManifest*> Store::releases(const std::string& service) const {
  std::vector<const ReleaseManifest*> found;
  for (const auto& [key, manifest] : releases_)
    if (service.empty() || key.first == service) found.push_back(manifest.get());
  return found;
}

Result<bool> Store::alreadyThere(const ReleaseManifest& manifest) {
  const ReleaseManifest* installed = find(manifest.service, manifest.version);
  if (!installed && exists(dirOf(manifest))) {
    CCTL_CHECK(adoptUnrecorded(manifest));
    return true;
  }
  if (!installed) return false;
  if (installed->digest == manifest.digest && installed->files == manifest.files) return true;
  return fail(Code::kRefused,
              "{} {} is installed on this host with other content (digest {}, offered {}): a "
              "version never changes; release it under a new one",
              manifest.service, manifest.version, installed->digest.substr(0, 12),
              manifest.digest.substr(0, 12));
}

// A directory that no record tells of: the record was lost, or somebody put it there. What a
// program has written beside itself is no objection, as it is none to a start.
Result<void> Store::adoptUnrecorded(const ReleaseManifest& manifest) {
  ReleaseCheck check(dirOf(manifest), std::make_shared<ReleaseManifest>(manifest), nullptr);
  while (!check.step(SIZE_MAX)) {
  }
  check.removeCompiled();
  if (const Difference* altered = check.altered())
    return fail(Code::kRefused, "{} holds files that are not {} {} ({}); move it away",
                dirOf(manifest), manifest.service, manifest.version, altered->text());
  // Without the record, nothing says that its files are its own.
  ReleaseManifest adopted = manifest;
  adopted.share = manifest.share || hasLinkedFile(manifest, dirOf(manifest));
  CCTL_CHECK(writeRecord(adopted));
  add(std::move(adopted));
  return {};
}

Result<std::unique_ptr<Incoming>> Store::push(const protocol::PushRequest& request) {
  CCTL_TRY(ReleaseManifest manifest, manifestOf(request));
  // Without root, services run as the files' owner.
  if (::geteuid() != 0 || hasWholeImageTree(manifest, dirOf(manifest))) manifest.share = false;
  CCTL_TRY(const bool there, alreadyThere(manifest));
  std::unique_ptr<Incoming> incoming(new Incoming(*this, std::move(manifest), request.files));
  if (!there) {
    CCTL_CHECK(incoming->begin());
    return incoming;
  }
  incoming->installed_ = share(request.service, request.version);
  incoming->check_ =
      std::make_unique<ReleaseCheck>(dirOf(*incoming->installed_), incoming->installed_, &cache_);
  return incoming;
}

// Processes that run from the directory of an `altered` one keep its files, whole or not.
Result<bool> Store::install(const ReleaseManifest& manifest, const std::string& from,
                            const ReleaseManifest* altered) {
  const bool replaces = altered && find(manifest.service, manifest.version) == altered;
  if (!replaces) {
    CCTL_TRY(const bool there, alreadyThere(manifest));  // another push may have been faster
    if (there) return false;
  }
  CCTL_CHECK(writeRecord(manifest));
  std::string aside;
  if (replaces) {
    CCTL_TRY(aside, setAside(manifest));
  }
  // A link is left if somebody has removed a shared image.
  if (!sharedImageAt(dirOf(manifest)).empty()) ::unlink(dirOf(manifest).c_str());
  if (::rename(from.c_str(), dirOf(manifest).c_str()) != 0)
    return failErrno(errno, dirOf(manifest));
  // Running containers have mounted the image's tree. The next start links it to the new files.
  if (replaces && manifest.isImage())
    ::rename(paths::join(aside, paths::kImageRoot).c_str(),
             paths::join(dirOf(manifest), paths::kImageRoot).c_str());
  CCTL_CHECK(syncDir(paths::serviceDir(root_, manifest.service)));
  add(manifest);
  manifest.copy->unstarted.insert(manifest.service);
  manifest.copy->checked.reset();
  // What stays of it goes at the next start of the shim.
  if (replaces) {
    [[maybe_unused]] const auto discarded = discard(manifest, aside);
  }
  return true;
}

}  // namespace cctl::shim
