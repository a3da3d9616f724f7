// An installed release whose files have not changed since they were hashed. The next version,
// and the other processes of an application, link them without reading them.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/tree_cursor.h"
#include "shim/releases/release_manifest.h"

namespace cctl::shim {

class IntactRelease {
 public:
  // `dir` is the release's directory.
  IntactRelease(std::shared_ptr<const ReleaseManifest> release, const std::string& dir);

  // Compares the files with the release's fingerprint, within a budget of ReleaseCheck. True when
  // it is done. The other methods need that, and give nothing if a file has changed.
  bool survey(size_t budget);

  // Links the release's equal file into `target`, and returns the new link's fingerprint.
  std::optional<uint64_t> link(const protocol::ReleaseFile& file, TreeCursor& target);

  // The fingerprint after links to the files were removed, which changes their ctime. 0 if anything
  // else has changed.
  uint64_t renewedFingerprint();

 private:
  std::shared_ptr<const ReleaseManifest> release_;
  uint64_t expected_;
  uint64_t found_ = 0;
  TreeCursor cursor_;
  std::vector<uint64_t> stamps_;  // for each file, what a new or removed link leaves unchanged
};

}  // namespace cctl::shim
