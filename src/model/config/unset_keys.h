// Tells a key that a manifest writes from one that it omits.
#pragma once

#include <string_view>

namespace cctl {

struct Manifest;

// `key` is a path with dots.
bool setsKey(const Manifest& manifest, std::string_view key);

}  // namespace cctl
