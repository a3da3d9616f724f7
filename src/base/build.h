// Identifies a build of clusterctl or its shim, and decides which of two builds is newer.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

namespace cctl {

struct Build {
  std::string version;      // such as "0.2.0"; a suffix such as "-rc1" sorts before no suffix
  int64_t commit_time = 0;  // seconds since the epoch; 0 means unknown and is oldest

  // Compares the numbers of the version first, then the commit time.
  std::weak_ordering operator<=>(const Build& other) const;
  bool operator==(const Build& other) const { return std::is_eq(*this <=> other); }
};

const Build& thisBuild();

// Builds with the same version number count as one release. False if either is empty.
bool isOlderRelease(const std::string& version, const std::string& than);
// Why a client of `version` changes nothing in a cluster of the newer `release`, and the reverse.
std::string upgradeClientText(const std::string& version, const std::string& release);
std::string upgradeClusterText(const std::string& what, const std::string& release);

// The full git commit id of this build. Empty if it was built outside a git checkout.
std::string_view commitId();

// For messages: "0.2.0 of 2026-03-01 12:00:00 UTC", or "0.2.0" if the commit time is unknown.
std::string buildText(const Build& build);

}  // namespace cctl
