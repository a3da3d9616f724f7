// Finds the service whose data a new service may have been meant to keep.
#pragma once

#include "ops/core/operation.h"
#include "ops/data/file_survey.h"

namespace cctl::ops {

// The deployed services with data that have left the inventory, and whether `fresh` plainly takes
// the place of each. Empty if it keeps no data, or has got its data by an import.
[[nodiscard]] Result<std::map<ServiceName, bool>> findFormerNames(Operation& operation,
                                                                  FileSurvey& survey,
                                                                  const Manifest& fresh);

}  // namespace cctl::ops
