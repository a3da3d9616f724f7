// Collects the reasons against a change, so that one refusal lists them all.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cctl::ops {

class Refusals {
 public:
  // Adds an error. It ignores a success, and an error that it already has.
  void add(const Result<void>& checked);
  // The first error, followed by the messages of the others on lines of their own.
  [[nodiscard]] Result<void> result() const;

 private:
  std::vector<Error> errors_;
};

// The warning for a finding that an option overrides.
std::string waivedBy(std::string_view option, std::string_view finding);

}  // namespace cctl::ops
