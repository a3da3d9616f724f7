// The request `shared-files`: see protocol/shared_files.h.
#pragma once

#include "shim/control/router.h"

namespace cctl::shim {

// `parts` must outlive the router.
void addSharedFilesRequest(Router& router, const Parts& parts);

}  // namespace cctl::shim
