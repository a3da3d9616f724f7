// Chooses the member of a replica set that gets new connections. Pure.
#pragma once

#include <map>
#include <optional>

namespace cctl::shim {

enum class RoleAnswer { kPending, kYes, kNo, kSilent };

struct PrimaryChoice {
  std::optional<int> index{};  // nullopt: new connections wait
  std::optional<int> last{};   // the last primary, until it has answered no
  bool is_confirmed = false;   // it alone says yes, so connections to others are reset
  bool is_settled = false;     // every member has once answered or timed out
  bool operator==(const PrimaryChoice&) const = default;
};

// `answers` are by index.
PrimaryChoice choosePrimary(const std::map<int, RoleAnswer>& answers, const PrimaryChoice& before);

}  // namespace cctl::shim
