#include "ops/state/release_order.h"

#include <algorithm>

#include "model/core/node_set.h"

namespace cctl::ops {
namespace {

// "1.4.0" of "v1.4.0-rc1". Empty if it starts with no such number.
std::string_view versionNumberOf(std::string_view version) {
  if (version.starts_with('v')) version.remove_prefix(1);
  const std::string_view number = version.substr(0, version.find_first_of("-+_"));
  return number.find_first_not_of("0123456789.") == std::string_view::npos ? number : "";
}

}  // namespace

bool isOlderRelease(const std::string& version, const std::optional<GitCommit>& source,
                    const Desired& desired, const CommitLog& commits) {
  if (desired.version.empty() || version == desired.version) return false;
  const std::string_view next = versionNumberOf(version);
  const std::string_view running = versionNumberOf(desired.version);
  if (!next.empty() && !running.empty() && next != running) return naturalLess(next, running);
  const std::optional<GitCommit> own =
      commits.sourceOf(version) ? commits.sourceOf(version) : source;
  if (const auto other = commits.sourceOf(desired.version); own && other && own->at != other->at)
    return own->at < other->at;
  return std::ranges::count(desired.good, version, &GoodSpec::version) > 0;
}

}  // namespace cctl::ops
