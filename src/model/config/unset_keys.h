// The keys whose default is a rule, and not only a number.
//
// A generation keeps the numbers that version 0.5.0 rendered for them, so that an upgrade restarts
// nothing, and lists which of them its manifest omits. The shim applies the rules to those.
#pragma once

#include <string>
#include <vector>

namespace cctl {

struct Manifest;

inline constexpr char kRestartLimitKey[] = "restart.limit";
inline constexpr char kStartTimeoutKey[] = "health.start_timeout";
inline constexpr char kLivenessKey[] = "health.live";  // stands for its three numbers
inline std::string linkWaitKey(const std::string& link) { return "connect." + link + ".wait"; }

// `key` is a path with dots.
bool setsKey(const Manifest& manifest, std::string_view key);
// Only those whose rule applies to this manifest.
std::vector<std::string> unsetKeysOf(const Manifest& manifest);

}  // namespace cctl
