// The command `init`.
#pragma once

#include "cli/command.h"

namespace cctl::cli {

Run defineInit(CLI::App& app);

}  // namespace cctl::cli
