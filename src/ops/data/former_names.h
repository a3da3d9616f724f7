// Finds the service whose data a new service may have been meant to keep.
#pragma once

#include "ops/core/operation.h"
#include "ops/data/file_survey.h"

namespace cctl::ops {

// Finds the deployed services with data that have left the inventory. The value says whether
// `fresh` is clearly that service under a new name. Empty if `fresh` keeps no data, or has imported
// its data.
[[nodiscard]] Result<std::map<ServiceName, bool>> findFormerNames(Operation& operation,
                                                                  FileSurvey& survey,
                                                                  const Manifest& fresh);

}  // namespace cctl::ops
