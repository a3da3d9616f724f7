// The client's side of a team's commands: it sends the team's manifests, and the values of their
// secrets.
#pragma once

#include <string>

#include "cli/remote/remote_run.h"

namespace cctl::cli {

// False if the master does not answer, unless the local inventory is a team's.
[[nodiscard]] Result<bool> hasTeamToken(Context& context);

// Adds the team's files to the call, with the secrets of `name`, or of all services if that is
// empty.
[[nodiscard]] Result<void> addTeamFiles(Context& context, Remote& remote, const ServiceName& name);

// The line that precedes a team's upload: its files without secrets. Empty unless the inventory is
// a team's.
[[nodiscard]] Result<std::string> teamFilesForUpload(Context& context);

}  // namespace cctl::cli
