// The shell commands that move an imported project into the cluster.
#pragma once

#include "cli/import/import_report.h"

namespace cctl::cli {

// Each is one line that needs no other's variables, and that can be repeated or joined with `&&`.
compose::Words nextCommands(const ImportReport& report);
// They stop what nextCommands() has deployed, and start what it has stopped. Empty if it stops
// nothing. The first fails if nothing is deployed yet.
compose::Words commandsToGoBack(const ImportReport& report);

// "Docker's volume shop_media"
std::string describeSource(const compose::DataSource& source);

}  // namespace cctl::cli
