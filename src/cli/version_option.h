// `--version` prints clusterctl's own version. After a command that changes something, that would
// let a pipeline pass without doing anything.
#pragma once

#include "cli/app.h"

namespace cctl::cli {

// For a line that has the program's --version. kUsage, with the right line, if it follows such a
// command.
[[nodiscard]] Result<void> checkVersionOption(const CommandShape& command, const ParsedLine& line,
                                              std::vector<std::string> arguments);

}  // namespace cctl::cli
