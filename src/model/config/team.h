// An entry of `teams` in cluster.yaml: what one team may do with a token, and without an operator.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "model/core/names.h"
#include "model/core/problem.h"

namespace cctl {

struct Team {
  std::string name{};
  // Each is a name, or a prefix and `*`.
  std::vector<std::string> included{};
  std::vector<std::string> excluded{};
  std::string hosts{};                    // a group
  uint64_t memory = 0;                    // bytes, of all its instances together
  std::set<ServiceName> used_services{};  // of other owners, to which it may link
  std::set<std::string> used_variables{};
  std::set<std::string> domains{};
  bool allows_public = false;  // ports
  bool waives_sign_off = false;
  Location where{};

  // Ask Inventory::teamOf() who owns a name, because some names are reserved.
  bool matches(std::string_view service) const;
};

// Of clusterctl's own services, which no team has.
inline constexpr std::string_view kReservedPrefix = "clusterctl-";

// A name or a prefix that both teams have; empty if there is none.
std::string sharedPattern(const Team& one, const Team& other);

// The source of every secret in a team's spec. It stands for a value that the team's client has
// sent, and nothing ever reads it.
inline constexpr char kSentSecretSource[] = "CLUSTERCTL_SENT_BY_TEAM";

}  // namespace cctl
