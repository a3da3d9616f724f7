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

Json encodeScale(const std::optional<Scale>& scale, const std::string& seal) {
  if (!scale) return {};
  return {{"count", scale->count}, {"base", scale->base}, {"by", scale->by}, {"seal", seal}};
}

std::optional<Scale> decodeScale(const Json& json, const std::string& seal) {
  if (json.is_null() || json.at("seal") != seal) return std::nullopt;
  return Scale{json.at("count"), json.at("base"), json.at("by")};
}

}  // namespace cctl::ops
