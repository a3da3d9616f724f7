// Gives the services of a project names that no other project in the cluster has.
#pragma once

#include "model/compose/project.h"

namespace cctl::compose {

// The first line of each manifest. `source` tells two projects of one name apart.
std::string manifestHeading(const std::string& project, const std::string& source);

// Sets each `cluster_name`. `manifests` has the text for every name that the inventory uses.
void nameServices(Project& project, const std::string& source,
                  const std::map<std::string, std::string>& manifests);

// Whether an import of this project has written the manifest.
bool belongsTo(const std::string& manifest, const std::string& project);

}  // namespace cctl::compose
