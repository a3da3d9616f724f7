// Checks a service's templates against the variables of every host and index that an instance can
// have.
#pragma once

#include "model/config/inventory.h"
#include "model/parse/host_shapes.h"

namespace cctl {

// Reports each unknown name, with the hosts or instances that lack it unless all do.
void checkTemplateNames(const Inventory& inventory, const Manifest& manifest, HostShapes& shapes,
                        Problems& problems);

// Warns of a value such as `no` that decides a section, where it counts as true.
void checkSectionValues(const Inventory& inventory, const Manifest& manifest, HostShapes& shapes,
                        Problems& warnings);

}  // namespace cctl
