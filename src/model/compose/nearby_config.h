// Reads the config files that a service gets through a mounted directory or its image's build.
#pragma once

#include "model/compose/project.h"

namespace cctl::compose {

// The lines of the config files at or below an absolute path, up to a limit.
std::string configTextAt(const std::string& path, const Machine& machine);

// Without comments, and with the service's variables substituted, as many entry points do it.
std::string effectiveLines(std::string_view config, const Service& service);

// Sets `nearby_config` of each service.
void readNearbyConfig(Project& project, const Machine& machine);

}  // namespace cctl::compose
