// What lets the masters of 0.11.0 and older work while `bootstrap` upgrades their cluster.
#pragma once

#include <string>
#include <vector>

namespace cctl::shim {

// Those releases use a shim only for the features that its `hello` lists. The list is frozen. It is
// empty for a later `client`, which has the shim's own version.
std::vector<std::string> featuresForClient(const std::string& client, bool chose_ipv4);

}  // namespace cctl::shim
