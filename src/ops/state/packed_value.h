// Stores a large register value compressed, so that a service with thousands of instances still
// changes in one compare-and-set. Smaller values stay plain JSON.
#pragma once

#include "registry/register.h"

namespace cctl::ops {

inline constexpr size_t kLargestPlainValue = 256U << 10;

[[nodiscard]] Result<JsonText> packValue(JsonText plain);
// Returns a plain value as it is. kCorrupt if a packed one is damaged.
[[nodiscard]] Result<protocol::RegisterValue> unpackValue(protocol::RegisterValue stored);

// As registry::update. `change` sees and returns plain values, and the result is plain too.
[[nodiscard]] Result<protocol::RegisterValue> updatePacked(
    registry::Registers& registers, const std::string& key,
    const std::function<Result<JsonText>(const protocol::RegisterValue&)>& change);

}  // namespace cctl::ops
