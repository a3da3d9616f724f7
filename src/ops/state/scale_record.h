// The part of desired/S that `scale` writes: a count that stands in for the manifest's.
#pragma once

#include <optional>
#include <string>

#include "base/json.h"

namespace cctl::ops {

struct Scale {
  int count = 0;
  int base = 0;  // `place.count` of the deployed manifest
  std::string by{};

  bool operator==(const Scale&) const = default;
  std::string text() const;  // "scaled to 8 instances by alice@ws1; its manifest has 4"
};

// For `status`, `plan` and the API: {count, manifest_count, by}, or null.
Json scaleJson(const std::optional<Scale>& scale);

// An older build keeps the record, but deploys the manifest's count. So the record repeats what
// such a deploy changes as `seal`, and is void once that differs.
Json encodeScale(const std::optional<Scale>& scale, const std::string& seal);
// Throws what nlohmann::json throws.
std::optional<Scale> decodeScale(const Json& json, const std::string& seal);

}  // namespace cctl::ops
