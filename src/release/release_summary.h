// What a listing shows of a stored release. It has a file of its own, because the list of files in
// release.json can take many megabytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "model/core/names.h"
#include "model/core/release_info.h"

namespace cctl::release {

struct ReleaseSummary {
  ServiceName service;
  Version version;
  std::string digest;
  WallTime added{};
  uint64_t files = 0;
  uint64_t size = 0;  // of all files
};

ReleaseSummary summarize(const ReleaseInfo& release);

// `directory` must have the release's release.json and SHA256SUMS.
[[nodiscard]] Result<void> writeSummary(const std::string& directory, const ReleaseInfo& release);
// Nullopt if there is none, or if one of those two files has changed since.
std::optional<ReleaseSummary> readSummary(const std::string& directory);

}  // namespace cctl::release
