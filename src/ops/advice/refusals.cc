#include "ops/advice/refusals.h"

namespace cctl::ops {

void Refusals::add(const Result<void>& checked) {
  if (checked) return;
  if (all_)
    all_ = checked;
  else if (all_.error().message.find(checked.error().message) == std::string::npos)
    all_.error().message += "\n" + checked.error().message;
}

std::string waivedBy(std::string_view option, std::string_view finding) {
  return fmt::format("{} accepts that {}", option, finding);
}

}  // namespace cctl::ops
