// Closes unmarked releases to other users while nothing runs them, because they may have keys that
// an older clusterctl has installed as public. The next use opens one again (private_files.h).
#pragma once

#include <memory>
#include <vector>

#include "shim/host.h"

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

  Host& host_;
  std::vector<std::weak_ptr<const ReleaseManifest>> watched_;
  Timer timer_;
};

}  // namespace cctl::shim
