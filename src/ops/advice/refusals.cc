#include "ops/advice/refusals.h"

#include <algorithm>

namespace cctl::ops {

void Refusals::add(const Result<void>& checked) {
  if (!checked && std::ranges::count(errors_, checked.error().message, &Error::message) == 0)
    errors_.push_back(checked.error());
}

Result<void> Refusals::result() const {
  if (errors_.empty()) return {};
  Error all = errors_.front();
  for (size_t i = 1; i < errors_.size(); ++i) all.message += "\n" + errors_[i].message;
  return fail(std::move(all));
}

std::string waivedBy(std::string_view option, std::string_view finding) {
  return fmt::format("{} accepts that {}", option, finding);
}

}  // namespace cctl::ops
