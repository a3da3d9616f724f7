#include "ops/advice/refusals.h"

#include <algorithm>

#include "base/split.h"

namespace cctl::ops {

void Refusals::add(const Result<void>& checked) {
  if (checked) return;
  std::set<std::string> lines;
  for (const std::string_view line : splitAt(checked.error().message, "\n")) lines.emplace(line);
  if (all_)
    all_ = checked;
  else if (!std::ranges::includes(lines_, lines))
    all_.error().message += "\n" + checked.error().message;
  lines_.merge(lines);
}

std::string waivedBy(std::string_view option, std::string_view finding) {
  return fmt::format("{} accepts that {}", option, finding);
}

}  // namespace cctl::ops
