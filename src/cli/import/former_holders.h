// Finds the data that an earlier import has put elsewhere, as before a service was renamed.
// Docker's copy of it is outdated. Pure.
#pragma once

#include <map>
#include <string>

#include "model/compose/convert.h"

namespace cctl::cli {

struct FormerHolder {
  std::string service{};
  bool passes_whole = false;  // it has left the project, and one service has exactly its volumes
  std::set<std::string> others{};  // that have had it too, before or after
};
// By the present destination: a path on the host, or "SERVICE/VOLUME".
using FormerHolders = std::map<std::string, FormerHolder>;

// The texts of the project's manifests, by service. `removed` are those that only the record has.
struct ProjectManifests {
  std::map<std::string, std::string> present{}, removed{};
};
FormerHolders findFormerHolders(const compose::Conversion& conversion,
                                const ProjectManifests& manifests);

}  // namespace cctl::cli
