// Closes unmarked releases to other users while nothing runs them, because they may have keys that
// an older clusterctl has installed as public. The next use opens one again (private_files.h).
// Their linked trees (prepare/linked_release.h) have the same files, so those are removed.
#pragma once

#include <memory>
#include <vector>

#include "shim/host.h"
#include "shim/os/background.h"

namespace cctl::shim {

// It watches the releases that were installed before this shim started.
class UnmarkedReleases {
 public:
  // `host` must outlive it.
  explicit UnmarkedReleases(Host& host);
  UnmarkedReleases(const UnmarkedReleases&) = delete;
  UnmarkedReleases& operator=(const UnmarkedReleases&) = delete;
  ~UnmarkedReleases() = default;

 private:
  void closeUnused();
  void removeLinkedTrees(const InstanceRecord& instance);

  Host& host_;
  Background remover_;
  std::vector<std::weak_ptr<const ReleaseManifest>> watched_;
  Timer timer_;
};

}  // namespace cctl::shim
