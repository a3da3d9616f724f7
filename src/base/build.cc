#include "base/build.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <ctime>

#include "base/version.h"

namespace cctl {

namespace build_info {  // defined in the file that cmake/build_info.cmake generates
extern const char* const kCommitId;
extern const long long kCommitTime;
}  // namespace build_info

namespace {

// Removes the leading number from `version` and returns it. A missing number is 0.
uint64_t takeVersionNumber(std::string_view& version) {
  uint64_t number = 0;
  const char* end = std::from_chars(version.data(), version.data() + version.size(), number).ptr;
  version.remove_prefix(static_cast<size_t>(end - version.data()));
  return number;
}

bool takeVersionDot(std::string_view& version) {
  if (!version.starts_with('.')) return false;
  version.remove_prefix(1);
  return true;
}

std::weak_ordering compareBuildVersions(std::string_view a, std::string_view b) {
  for (bool more = true; more;) {
    const uint64_t number_a = takeVersionNumber(a);
    const uint64_t number_b = takeVersionNumber(b);
    if (number_a != number_b) return number_a <=> number_b;
    const bool more_in_a = takeVersionDot(a);
    const bool more_in_b = takeVersionDot(b);
    more = more_in_a || more_in_b;
  }
  // Only suffixes remain. A pre-release is older than the release.
  if (a.empty() != b.empty()) return a.empty() <=> b.empty();
  return a <=> b;
}

}  // namespace

std::weak_ordering Build::operator<=>(const Build& other) const {
  const std::weak_ordering by_version = compareBuildVersions(version, other.version);
  if (std::is_neq(by_version)) return by_version;
  return commit_time <=> other.commit_time;
}

const Build& thisBuild() {
  static const Build build{kVersion, build_info::kCommitTime};
  return build;
}

std::string_view commitId() { return build_info::kCommitId; }

std::string buildText(const Build& build) {
  const auto seconds = static_cast<std::time_t>(build.commit_time);
  std::tm utc{};
  if (seconds == 0 || ::gmtime_r(&seconds, &utc) == nullptr) return build.version;
  std::array<char, 64> time{};
  const size_t length = std::strftime(time.data(), time.size(), "%Y-%m-%d %H:%M:%S UTC", &utc);
  return build.version + " of " + std::string(time.data(), length);
}

bool isOlderRelease(const std::string& version, const std::string& than) {
  return !version.empty() && !than.empty() && Build{version} < Build{than};
}

std::string upgradeClientText(const std::string& version, const std::string& release) {
  return fmt::format("this cluster runs clusterctl {}, so {} cannot change it; upgrade clusterctl",
                     release, version);
}

std::string upgradeClusterText(const std::string& what, const std::string& release) {
  return fmt::format(
      "{0} runs clusterctl {1}, and this is {2}; upgrade it with 'clusterctl bootstrap', or go on "
      "with the clusterctl of that release",
      what, release, thisBuild().version);
}

}  // namespace cctl
