// The checks on data that several services or instances use. They are rows of decide_checks.cc.
#pragma once

#include "ops/change/decide_input.h"

namespace cctl::ops {

void usersFollowData(Check& c);
void guestLeavesNoFiles(Check& c);
void separateFilesAreMeant(Check& c);

}  // namespace cctl::ops
