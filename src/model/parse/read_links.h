// The manifest key `connect`.
#pragma once

#include "model/config/inventory.h"
#include "model/parse/reader.h"

namespace cctl {

// Sorted by name. Invalid entries are reported and skipped.
std::vector<ServiceLink> readLinks(const Node& node, Problems& problems);

// Checks the links of a service against the manifests of their targets. Unless `services_read`, a
// missing target may be in a manifest with errors, and is no problem.
void checkLinkTargets(const Inventory& inventory, const Manifest& manifest, bool services_read,
                      Problems& problems, Problems& warnings);

}  // namespace cctl
