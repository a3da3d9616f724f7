#include "shim/prepare/linked_release.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/decide/guest_rules.h"
#include "shim/os/shared_number.h"
#include "shim/releases/fingerprint.h"
#include "shim/releases/generation_files.h"
#include "shim/releases/image_root.h"
#include "shim/releases/private_files.h"

namespace cctl::shim {
namespace {

// Everything that the work needs, so that it can run in a child process.
struct LinkPlan {
  std::shared_ptr<const ReleaseManifest> release;
  std::vector<std::string> shared;
  std::string release_dir;
  std::string data_dir;
  std::string tree;
  std::optional<User> user;
  bool is_image = false;
};

// "a/b/c" has the parents "a" and "a/b".
std::vector<std::string> parentPaths(const std::string& path) {
  std::vector<std::string> parents;
  for (size_t at = path.find('/'); at != std::string::npos; at = path.find('/', at + 1))
    parents.push_back(path.substr(0, at));
  return parents;
}

Result<LinkPlan> planLinks(const Host& host, const protocol::GenerationSpec& spec,
                           const std::string& files_dir) {
  const auto release = host.store.share(spec.service, spec.version);
  if (!release)
    return fail(Code::kNotFound, "{} {} is not installed on this host", spec.service, spec.version);
  for (const std::string& path : spec.shared)
    for (const std::string& parent : parentPaths(path))
      if (release->find(parent))
        return fail(Code::kFailed, "cannot share {}: {} is not a directory in {} {}", path, parent,
                    spec.service, spec.version);
  CCTL_TRY(std::optional<User> user, userOf(spec));
  return LinkPlan{release,
                  spec.shared,
                  host.store.dirOf(*release),
                  usedDataDir(host.root, spec),
                  effectiveReleaseDir(host.root, spec, files_dir),
                  std::move(user),
                  spec.container.has_value()};
}

Result<void> clearLinkPath(const std::string& path) {
  CCTL_CHECK(makeDirs(path.substr(0, path.rfind('/'))));
  return removeTree(path);
}

Result<void> ensureSymbolicLink(const std::string& target, const std::string& path) {
  std::string found(PATH_MAX, '\0');
  const ssize_t size = ::readlink(path.c_str(), found.data(), found.size());
  if (size >= 0 && found.substr(0, static_cast<size_t>(size)) == target) return {};
  CCTL_CHECK(clearLinkPath(path));
  if (::symlink(target.c_str(), path.c_str()) != 0) return failErrno(errno, path);
  return {};
}

// Links a file of the release into the tree, unless the inodes are the same already. They may
// differ after a repair has replaced the installed file. A missing source is left to the
// verification. A new link changes the file's ctime, and so the release's fingerprint by what is
// added to `drift`.
Result<void> ensureHardLink(const LinkPlan& plan, const std::string& file, uint64_t& drift) {
  const std::string source = paths::join(plan.release_dir, file);
  const std::string path = paths::join(plan.tree, file);
  struct stat original{};
  struct stat linked{};
  if (::lstat(source.c_str(), &original) != 0) return removeTree(path);
  if (::lstat(path.c_str(), &linked) == 0 && linked.st_ino == original.st_ino) return {};
  CCTL_CHECK(clearLinkPath(path));
  if (::link(source.c_str(), path.c_str()) != 0) return failErrno(errno, "cannot link " + path);
  if (::lstat(path.c_str(), &linked) != 0) return failErrno(errno, path);
  drift -= fingerprintOf(file, original);
  original.st_ctim = linked.st_ctim;
  drift += fingerprintOf(file, original);
  return {};
}

// The service's user controls the data directory, so no link is followed there. Whatever already
// exists is left as it is.
Result<void> makeSharedPath(const LinkPlan& plan, const std::string& path) {
  std::vector<std::string> directories = parentPaths(path);
  const protocol::ReleaseFile* file = plan.release->find(path);
  if (!file || !file->link.empty()) directories.push_back(path);
  CCTL_TRY(Fd parent, openFile(plan.data_dir, O_RDONLY | O_DIRECTORY));
  for (const std::string& directory : directories) {
    const std::string name = directory.substr(directory.rfind('/') + 1);
    const std::string full = paths::join(plan.data_dir, directory);
    const bool is_new = ::mkdirat(parent.get(), name.c_str(), 0755) == 0;
    if (!is_new && errno != EEXIST) return failErrno(errno, full);
    parent = Fd(::openat(parent.get(), name.c_str(), O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!parent) return {};
    if (is_new && plan.user && ::fchown(parent.get(), plan.user->uid, plan.user->gid) != 0)
      return failErrno(errno, full);
  }
  return {};
}

Result<void> linkTree(const LinkPlan& plan, uint64_t& drift) {
  if (plan.is_image) return ensureImageRoot(*plan.release, plan.release_dir);
  for (const protocol::ReleaseFile& file : plan.release->files) {
    const auto hides_file = [&](const std::string& shared) {
      return (file.path + "/").starts_with(shared + "/");
    };
    if (std::any_of(plan.shared.begin(), plan.shared.end(), hides_file)) continue;
    const std::string path = paths::join(plan.tree, file.path);
    CCTL_CHECK(file.link.empty() ? ensureHardLink(plan, file.path, drift)
                                 : ensureSymbolicLink(file.link, path));
  }
  for (const std::string& path : plan.shared) {
    CCTL_CHECK(makeSharedPath(plan, path));
    CCTL_CHECK(ensureSymbolicLink(paths::join(plan.data_dir, path), paths::join(plan.tree, path)));
  }
  return {};
}

}  // namespace

std::string effectiveReleaseDir(const std::string& root, const protocol::GenerationSpec& spec,
                                const std::string& files_dir) {
  if (spec.shared.empty()) return paths::releaseDir(root, spec.service, spec.version);
  if (!files_dir.empty()) return paths::join(files_dir, "release");
  return paths::linkedReleaseDir(root, spec.service, spec.index,
                                 static_cast<uint64_t>(spec.generation));
}

void ReleaseLinker::begin(const protocol::GenerationSpec& spec, const std::string& files_dir,
                          Done done) {
  if (const Result<void> granted = grantPrivateFiles(host_.store, spec);
      !granted || (spec.shared.empty() && !spec.container))
    return done(granted);
  const auto plan = planLinks(host_, spec, files_dir);
  if (!plan) return done(fail(plan.error()));
  const ReleaseManifest& release = *plan->release;
  if (!plan->is_image) {
    if (!release.hasManyFiles()) return done(linkTree(*plan, release.copy->intact_fingerprint));
    static constexpr Millis kPollTurnEvery{10};
    if (!release.copy->linking.expired() || !release.copy->verifying.expired()) {
      wait_ = host_.loop.after(kPollTurnEvery,
                               [this, spec, files_dir, done] { begin(spec, files_dir, done); });
      return;
    }
    release.copy->linking = linking_ = std::make_shared<bool>(true);
  }
  tree_pin_ = release.copy->tree_pin;
  const SharedNumber total_drift = makeSharedNumber();
  const auto work = [plan, total_drift, shim = ::getpid()] {
    uint64_t drift = 0;
    if (!becomeWorkerOf(shim) || !linkTree(*plan, drift)) return false;
    *total_drift = drift;
    return true;
  };
  // The child reports no error text. After a failure, the work is repeated here to get that text.
  const auto end = [this, plan, total_drift, on_done = std::move(done),
                    alive = std::weak_ptr<bool>(alive_)](bool succeeded) {
    if (alive.expired()) return;
    uint64_t& fingerprint = plan->release->copy->intact_fingerprint;
    fingerprint += *total_drift;
    linking_.reset();
    if (succeeded) plan->release->copy->tree_built = host_.loop.now();
    on_done(succeeded ? Result<void>() : linkTree(*plan, fingerprint));
  };
  child_.begin(work, end);
}

}  // namespace cctl::shim
