#include "ops/state/scale_record.h"

#include <nlohmann/json.hpp>

#include "base/text.h"

namespace cctl::ops {

std::string Scale::text() const {
  return fmt::format("scaled to {} by {}; its manifest has {}",
                     counted(static_cast<size_t>(count), "instance"), by, base);
}

Json scaleJson(const std::optional<Scale>& scale) {
  if (!scale) return {};
  return {{"count", scale->count}, {"manifest_count", scale->base}, {"by", scale->by}};
}

}  // namespace cctl::ops
