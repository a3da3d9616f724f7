// Collects the reasons against a change, so that one refusal lists them all.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl::ops {

class Refusals {
 public:
  // Adds an error. It ignores a success, and an error whose lines it has, each as a whole.
  void add(const Result<void>& checked);
  // The first error, followed by the messages of the others on lines of their own.
  [[nodiscard]] Result<void> result() const { return all_; }

 private:
  Result<void> all_;
  std::set<std::string> lines_;
};

// The warning for a finding that an option overrides.
std::string waivedBy(std::string_view option, std::string_view finding);

}  // namespace cctl::ops
