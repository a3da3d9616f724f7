#include "shim/links/primary_choice.h"

#include <vector>

namespace cctl::shim {

PrimaryChoice choosePrimary(const std::map<int, RoleAnswer>& answers, const PrimaryChoice& before) {
  PrimaryChoice choice{.is_settled = true};
  std::vector<int> claims;
  for (const auto& [index, answer] : answers) {
    if (answer == RoleAnswer::kYes) claims.push_back(index);
    if (answer == RoleAnswer::kPending) choice.is_settled = before.is_settled;
    if (index == before.last && answer != RoleAnswer::kNo) choice.last = index;
  }
  choice.is_confirmed = choice.is_settled && claims.size() == 1;
  if (choice.is_confirmed) choice.last = claims.front();
  if (claims.empty() || (claims.size() == 1 && claims.front() == choice.last))
    choice.index = choice.last;
  return choice;
}

}  // namespace cctl::shim
