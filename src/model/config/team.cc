#include "model/config/team.h"

#include <algorithm>

namespace cctl {
namespace {

// Whether `pattern` has every name that `narrower` has, which is a name or a pattern.
bool coversPattern(std::string_view pattern, std::string_view narrower) {
  if (!pattern.ends_with('*')) return pattern == narrower;
  return narrower.starts_with(pattern.substr(0, pattern.size() - 1));
}

bool anyCovers(const std::vector<std::string>& patterns, std::string_view narrower) {
  return std::ranges::any_of(patterns,
                             [&](const std::string& one) { return coversPattern(one, narrower); });
}

}  // namespace

bool Team::matches(std::string_view service) const {
  return anyCovers(included, service) && !anyCovers(excluded, service);
}

// Two prefixes share names only if one of them covers the other.
std::string sharedPattern(const Team& one, const Team& other) {
  for (const Team* team : {&one, &other})
    for (const std::string& pattern : team->included)
      if (one.matches(pattern) && other.matches(pattern)) return pattern;
  return "";
}

}  // namespace cctl
