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

}  // namespace cctl::ops
