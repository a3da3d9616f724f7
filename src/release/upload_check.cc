#include "release/upload_check.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "model/core/release_tree.h"
#include "release/needs.h"
#include "release/shared_files.h"

namespace cctl::release {
namespace {

Result<void> findUploadedPrograms(ReleaseInfo& release, const std::string& directory) {
  release.elf.clear();
  release.scripts.clear();
  if (imageArchitectureOf(release.files) != nullptr) return {};  // it brings its own libraries
  for (const FileEntry& file : release.files) {
    if (file.isLink()) continue;
    CCTL_TRY(const Fd fd, openFile(paths::join(directory, file.path), O_RDONLY));
    CCTL_TRY(const Inspection found,
             inspectFile(file.path, file.isExecutable(), FdSource(fd.get(), file.size)));
    if (found.elf) release.elf.push_back(*found.elf);
    if (found.script) release.scripts.push_back(*found.script);
  }
  CCTL_CHECK(releaseNeeds(release));
  return {};
}

}  // namespace

Result<ReleaseInfo> completeUpload(const ReleaseStore& store, ReleaseInfo release,
                                   std::string_view known_files, const std::string& directory,
                                   const CancelToken* cancel) {
  const PreviousVersion previous(store, release.service);
  const std::string spare = directory + ".link";
  ParentMaker parents;
  for (size_t i = 0; i < release.files.size(); ++i) {
    if (cancel != nullptr && cancel->cancelled()) return fail(Code::kCancelled, "cancelled");
    FileEntry& file = release.files[i];
    const std::string path = paths::join(directory, file.path);
    CCTL_CHECK(parents.makeFor(path));
    if (i < known_files.size() && known_files[i] == '1') {
      if (!previous.reuse(file, path))
        return fail(Code::kBadInput, "the master cannot reuse {}", file.path);
    } else if (!file.isLink()) {
      CCTL_TRY(file.sha256, sha256HexOfFile(path));
      // An older client sends known files too.
      if (previous.reuse(file, spare) && ::rename(spare.c_str(), path.c_str()) != 0)
        return failErrno(errno, file.path);
    }
  }
  // Links come last, so that nothing is written through one.
  for (const FileEntry& file : release.files)
    if (file.isLink() &&
        ::symlink(file.link_target.c_str(), paths::join(directory, file.path).c_str()) != 0)
      return failErrno(errno, file.path);
  CCTL_CHECK(findUploadedPrograms(release, directory));
  release.digest = releaseDigest(release.files);
  return release;
}

}  // namespace cctl::release
