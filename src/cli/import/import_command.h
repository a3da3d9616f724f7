// import
#pragma once

#include "cli/command.h"

namespace cctl::cli {

Run defineImport(CLI::App& app);

}  // namespace cctl::cli
