// Reads the services that `docker compose up` would start.
#pragma once

#include "model/compose/document.h"

namespace cctl::compose {

// kBadInput has a line for each mistake. The images' configs are left unknown.
[[nodiscard]] Result<Project> readProject(const Sources& sources, const Machine& machine);

// Directly or through others.
bool dependsOn(const Services& services, const std::string& service, const std::string& other);

}  // namespace cctl::compose
