#include "ops/core/output_mask.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/json.h"
#include "base/lines.h"
#include "model/core/secrets.h"

namespace cctl::ops {

OutputMask::OutputMask(const std::vector<std::string>& values) {
  constexpr size_t kShortestLine = 8;  // shorter lines, such as "}", are found everywhere
  std::set<std::string> forms(values.begin(), values.end());
  for (const std::string& value : values)
    for (const std::string& line : splitLines(value))
      if (line.size() >= kShortestLine) forms.insert(line);
  forms.erase("");
  for (const std::string& form : forms) {
    forms_.push_back(form);
    const std::string quoted = dumpJson(Json(form));
    if (quoted.size() != form.size() + 2) forms_.push_back(quoted.substr(1, quoted.size() - 2));
  }
}

std::string OutputMask::apply(std::string_view text) const {
  return forms_.empty() ? std::string(text) : hideSecrets(text, forms_);
}

std::string OutputMask::feed(std::string_view bytes) {
  pending_ += bytes;
  return release(safeLength());
}

std::string OutputMask::finish() { return release(pending_.size()); }

// Scans from the left as apply() does, and ends where a secret may have begun and is incomplete.
size_t OutputMask::safeLength() const {
  size_t at = 0;
  while (at < pending_.size()) {
    const std::string_view rest = std::string_view(pending_).substr(at);
    size_t step = 1;
    for (const std::string& form : forms_) {
      if (rest.starts_with(form))
        step = std::max(step, form.size());
      else if (form.starts_with(rest))
        return at;
    }
    at += step;
  }
  return at;
}

std::string OutputMask::release(size_t length) {
  const std::string_view part = std::string_view(pending_).substr(0, length);
  std::string shown = apply(part);
  has_masked_ = has_masked_ || shown != part;
  pending_.erase(0, length);
  return shown;
}

}  // namespace cctl::ops
