// The words of `doctor` for what is wrong. Its advice comes from ops/plan/remedies_host.h.
#pragma once

#include <string>

#include "base/json.h"
#include "ops/doctor/trouble.h"
#include "serve/core/problems.h"

namespace cctl::cli {

struct FindingText {
  std::string check;    // one stable word, for scripts: "disk"
  std::string problem;  // of several lines where the error is
  bool operator==(const FindingText&) const = default;
};

FindingText findingText(const Inventory& inventory, const ops::Finding& finding);
Json findingJson(const Inventory& inventory, const ops::Finding& finding);

// A problem of the common list, with its own words and remedies.
ops::Finding findingOf(const serve::ClusterProblem& problem);

}  // namespace cctl::cli
