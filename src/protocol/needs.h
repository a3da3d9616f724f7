// Reads GenerationSpec::needs, the endpoints with which a generation was rendered.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

namespace cctl::protocol {

// The entries for the endpoints of one service.
inline std::set<std::string> endpointsIn(const std::vector<std::string>& needs,
                                         const std::string& service) {
  std::set<std::string> found;
  for (const std::string& one : needs)
    if (one.starts_with(service + " ")) found.insert(one);
  return found;
}

// Whether `now` has an endpoint of the service that `given` lacks.
inline bool gainsEndpoint(const std::vector<std::string>& given,
                          const std::vector<std::string>& now, const std::string& service) {
  return !std::ranges::includes(endpointsIn(given, service), endpointsIn(now, service));
}

// Whether the service has endpoints `now`, and `given` has none of them.
inline bool knowsNoEndpoint(const std::vector<std::string>& given,
                            const std::vector<std::string>& now, const std::string& service) {
  const std::set<std::string> live = endpointsIn(now, service);
  return !live.empty() && std::ranges::find_first_of(live, given) == live.end();
}

}  // namespace cctl::protocol
