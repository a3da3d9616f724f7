#include "shim/storage/owners.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/file.h"
#include "model/core/auto_account.h"
#include "model/core/host_paths.h"
#include "shim/data/entries.h"
#include "shim/image/image_mount.h"
#include "shim/image/image_user.h"
#include "shim/logs/log_file.h"
#include "shim/os/default_user.h"
#include "shim/storage/home.h"
#include "shim/storage/owner_rules.h"

namespace cctl::shim {
namespace {

using protocol::GenerationSpec;
using protocol::InstanceRef;

constexpr int kDeepestOwnedDir = 256;
constexpr size_t kMostAccountFileBytes = 4U << 20;

enum class Disks { kOnlyItsOwn, kAlsoThoseBelow };

struct OwnerChange {
  const std::vector<OwnerIds>& from;
  OwnerIds to;
  Disks disks;
  bool from_anyone = false;
  bool spares_shims_logs = false;
};

// Another process may use the tree, so each entry is inspected and changed through one descriptor.
// `device` is that of the parent.
Result<void> changeTree(const Fd& entry, const std::string& path, const OwnerChange& change,
                        dev_t device, int depth) {
  if (depth > kDeepestOwnedDir) return fail(Code::kRefused, "{} is nested too deeply", path);
  struct stat info{};
  if (::fstat(entry.get(), &info) != 0) return failErrno(errno, path);
  if (depth > 0 && info.st_dev != device && change.disks == Disks::kOnlyItsOwn) return {};
  const Fd dir(
      S_ISDIR(info.st_mode) ? ::openat(entry.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1);
  if (S_ISDIR(info.st_mode)) {
    CCTL_TRY(const auto names, listDir(fmt::format("/proc/self/fd/{}/.", dir.get())));
    for (const std::string& name : names) {
      // A staged copy stays root's. One that was set aside follows, because a program such as
      // pg_basebackup reads the whole directory.
      if (paths::join(path, name).starts_with(paths::incomingDirInside(path))) continue;
      if (change.spares_shims_logs && depth == 0 && isShimLogName(name)) continue;
      const Fd child(::openat(dir.get(), name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
      if (!child && errno != ENOENT) return failErrno(errno, paths::join(path, name));
      if (child)
        CCTL_CHECK(changeTree(child, paths::join(path, name), change, info.st_dev, depth + 1));
    }
  }
  const bool has_group =
      change.from_anyone || std::ranges::count(change.from, info.st_gid, &OwnerIds::gid) > 0;
  if ((change.from_anyone || std::ranges::count(change.from, info.st_uid, &OwnerIds::uid) > 0) &&
      ::fchownat(entry.get(), "", change.to.uid, has_group ? change.to.gid : info.st_gid,
                 AT_EMPTY_PATH) != 0)
    return failErrno(errno, path);
  if (dir && (depth == 0 || info.st_dev != device) && ::syncfs(dir.get()) != 0)
    return failErrno(errno, path);
  return {};
}

// Changes the files below `dir`, and then `dir` itself.
Result<void> changeOwners(const std::string& dir, const OwnerChange& change) {
  const Result<Fd> top = openFile(dir, O_PATH | O_DIRECTORY);
  if (!top) return top.error().code == Code::kNotFound ? Result<void>() : fail(top.error());
  return changeTree(*top, dir, change, 0, 0);
}

Result<void> passAllFiles(const std::string& dir, OwnerIds to) {
  const std::vector<OwnerIds> none;
  return changeOwners(dir,
                      {.from = none, .to = to, .disks = Disks::kOnlyItsOwn, .from_anyone = true});
}

std::optional<OwnerIds> ownerOfDir(const std::string& path) {
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0 || !S_ISDIR(info.st_mode)) return std::nullopt;
  return OwnerIds{info.st_uid, info.st_gid};
}

// A link in the place of a volume, as from an archive, leads to files that are not the service's.
std::optional<OwnerIds> ownerOfPlace(const StoragePlace& place) {
  struct stat info{};
  if (!place.is_mount && ::lstat(place.path.c_str(), &info) == 0 && S_ISLNK(info.st_mode))
    return std::nullopt;
  return ownerOfDir(place.path);
}

Result<void> setFormerOwners(const std::string& root, const InstanceRef& ref,
                             const std::string& path, const std::vector<OwnerIds>& owners) {
  return editStorageRecord(root, ref, [&](StorageRecord& record) {
    if (StoragePlace* place = findPlace(record.places, path)) place->former_owners = owners;
  });
}

std::vector<OwnerIds> withOwner(std::vector<OwnerIds> owners, OwnerIds one) {
  if (std::ranges::count(owners, one) == 0) owners.push_back(one);
  return owners;
}

Result<void> passPlace(const std::string& root, const InstanceRef& ref, const StoragePlace& place,
                       std::vector<OwnerIds> from, OwnerIds to) {
  if (from.empty()) return {};
  CCTL_CHECK(setFormerOwners(root, ref, place.path, withOwner(from, to)));
  std::erase(from, to);
  CCTL_CHECK(changeOwners(
      place.path, {from, to, place.is_mount ? Disks::kOnlyItsOwn : Disks::kAlsoThoseBelow}));
  return setFormerOwners(root, ref, place.path, {});
}

// It only spares the next start some work, so a full disk is no reason to fail.
void noteUser(const std::string& root, const GenerationSpec& spec, uint32_t uid) {
  std::ignore = editStorageRecord(root, {spec.service, spec.index}, [&](StorageRecord& record) {
    record.user = userNameOf(spec);
    record.uid = uid;
    record.is_root = uid == 0;
    record.imported.clear();
  });
}

struct ImageOwners {
  Result<User> user;
  std::map<std::string, OwnerIds> of_path{};
};

// Every path and link resolves inside the image meanwhile.
Result<ImageOwners> readImageOwners(const std::string& release_dir, const std::string& user,
                                    const StoragePlaces& places) {
  CCTL_CHECK(revealImageContent(release_dir));
  const std::string image_root = imageTreeOf(release_dir);
  CCTL_TRY(const Fd host_root, openFile("/", O_RDONLY | O_DIRECTORY));
  if (::chroot(image_root.c_str()) != 0 || ::chdir("/") != 0) return failErrno(errno, image_root);
  const auto read = [](const char* path) -> std::string {
    if (struct stat info{}; ::stat(path, &info) != 0 || !S_ISREG(info.st_mode)) return "";
    return readFile(path, kMostAccountFileBytes).value_or("");
  };
  ImageOwners owners{resolveImageUser(user, read("/etc/passwd"), read("/etc/group"))};
  for (const StoragePlace& place : places)
    owners.of_path[place.inside] = ownerOfDir(place.inside).value_or(OwnerIds());
  if (::fchdir(host_root.get()) != 0 || ::chroot(".") != 0) return failErrno(errno, "chroot");
  return owners;
}

}  // namespace

uint32_t autoIdOf(const GenerationSpec& spec) {
  if (!spec.container || spec.user != kAutoUser) return 0;
  return autoId(spec.application.empty() ? spec.service : spec.application);
}

Result<void> noteFormerOwners(const std::string& root, const InstanceRef& ref, const User& user) {
  const std::string dir = paths::dataDir(root, ref.service, ref.index);
  const std::optional<OwnerIds> top = ownerOfDir(dir);
  if (!top || top->uid == user.uid) return {};
  moveHomeIntoData(root, ref);  // so that it passes to the new user too
  if (top->uid == 0 && entriesAt(dir, 1).empty() &&
      std::ranges::all_of(entriesAt(paths::logDir(root, ref.service, ref.index)), isShimLogName))
    return {};  // it is new
  return editStorageRecord(root, ref, [&](StorageRecord& record) {
    std::vector<OwnerIds>& owners = record.places.front().former_owners;
    owners = withOwner(withOwner(owners, *top), {user.uid, user.gid});
  });
}

Result<void> noteImport(const std::string& root, const InstanceRef& ref, const std::string& dir) {
  return editStorageRecord(root, ref, [&](StorageRecord& record) {
    if (std::ranges::count(record.imported, dir) == 0) record.imported.push_back(dir);
  });
}

bool mayNeedNewOwners(const StorageRecord& record, const GenerationSpec& spec, bool is_restart) {
  if (!record.imported.empty() && !is_restart) return true;
  if (!spec.container) {
    const StoragePlace& data = record.places.front();
    if (!data.former_owners.empty()) return true;
    if (record.is_root || !record.user.empty()) return record.user != userNameOf(spec);
    if (isAutoAccount(spec.user)) return !is_restart;  // recreateAutoAccounts() needs its name
    // Root is about to write into the directory of another user, which must be noted.
    return userNameOf(spec).empty() && ownerOfDir(data.path).value_or(OwnerIds()).uid != 0;
  }
  return std::ranges::any_of(record.places, [&](const StoragePlace& place) {
    return place.in_use && !place.inside.empty() && (!is_restart || !place.former_owners.empty());
  });
}

Result<void> passDataToUser(const std::string& root, const GenerationSpec& spec,
                            const std::optional<User>& user) {
  const InstanceRef ref{spec.service, spec.index};
  if (user) CCTL_CHECK(noteFormerOwners(root, ref, *user));
  const StorageRecord record = readStorageRecord(root, ref);
  StoragePlace data = record.places.front();
  if (user && user->uid != 0) {
    const OwnerIds ids{user->uid, user->gid};
    if (hasOwnersOfArchive(record, data)) CCTL_CHECK(passAllFiles(data.path, ids));
    if (record.is_root) data.former_owners = withOwner(withOwner(data.former_owners, ids), {0, 0});
  }
  if (!data.former_owners.empty()) {
    const OwnerIds heir = user ? OwnerIds{user->uid, user->gid} : data.former_owners.front();
    CCTL_CHECK(
        changeOwners(paths::logDir(root, ref.service, ref.index), {.from = data.former_owners,
                                                                   .to = heir,
                                                                   .disks = Disks::kOnlyItsOwn,
                                                                   .spares_shims_logs = true}));
    CCTL_CHECK(passPlace(root, ref, data, data.former_owners, heir));
  }
  noteUser(root, spec, user ? user->uid : 0);
  return {};
}

Result<void> passVolumesToUser(const std::string& root, const GenerationSpec& spec,
                               const std::string& image_user) {
  const InstanceRef ref{spec.service, spec.index};
  const StorageRecord record = readStorageRecord(root, ref);
  const std::string user =
      spec.user.empty()
          ? image_user
          : containerUser(spec.user, spec.application.empty() ? spec.service : spec.application);
  CCTL_TRY(
      const ImageOwners image,
      readImageOwners(paths::releaseDir(root, spec.service, spec.version), user, record.places));
  if (!image.user) return {};  // the container reports that
  std::vector<StorageRecord> others;
  for (const InstanceRef& other : instancesOnDisk(root))
    if (other != ref) others.push_back(readStorageRecord(root, other));
  const OwnerQuestion question{
      record, others, spec.user, {image.user->uid, image.user->gid}, autoId(spec.service)};
  // Before the first start, the record has no volumes. An archive of this user keeps its owners.
  for (const auto& [name, inside] : spec.container->volumes) {
    const StoragePlace volume{.path = paths::join(record.places.front().path, name)};
    if (question.ids.uid != 0 && hasOwnersOfArchive(record, volume) &&
        ownerOfPlace(volume).value_or(question.ids).uid != question.ids.uid)
      CCTL_CHECK(passAllFiles(volume.path, question.ids));
  }
  for (const StoragePlace& place : record.places) {
    if (!place.in_use || place.inside.empty()) continue;
    const std::optional<OwnerIds> top = ownerOfPlace(place);
    if (!top) continue;
    const OwnerIds heir = heirOf(question, place, image.of_path.at(place.inside));
    CCTL_CHECK(passPlace(root, ref, place, ownersToReplace(question, place, *top, heir), heir));
  }
  noteUser(root, spec, image.user->uid);
  return {};
}

}  // namespace cctl::shim
