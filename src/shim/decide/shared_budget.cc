#include "shim/decide/shared_budget.h"

#include <utility>

#include "base/result.h"

namespace cctl::shim {

std::optional<Shortage> findShortage(const std::map<std::string, size_t>& held,
                                     const std::string& asker, size_t most) {
  Shortage shortage{.largest_user = asker, .most = most};
  size_t used = 0;
  for (const auto& [service, count] : held) {
    used += count;
    if (count > shortage.held) shortage = {service, count, most};
  }
  const bool is_small = !held.contains(asker) || held.at(asker) < most / 10;
  if (!isBudgetTight(used, most) || (used < most && is_small)) return std::nullopt;
  return shortage;
}

void LastShortage::note(Shortage shortage, SteadyTime now) {
  shortage_ = std::move(shortage);
  at_ = now;
}

std::string LastShortage::describe(std::string_view what, SteadyTime now) const {
  constexpr std::chrono::minutes kLasts{10};
  if (!shortage_ || now > at_ + kLasts) return "";
  return fmt::format(
      "connections to {} were refused, because {} held {} of the {} that the host allows; check "
      "whether it closes them",
      what, shortage_->largest_user, shortage_->held, shortage_->most);
}

}  // namespace cctl::shim
