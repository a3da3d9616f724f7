// A Procfile, whose commands `init` copies into a manifest.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "model/config/inventory.h"
#include "ops/state/commits.h"

namespace cctl::cli {

using Procfile = std::map<std::string, std::string>;  // commands by process

// Without the blanks and carriage returns at both ends.
std::string_view withoutBlanks(std::string_view text);

[[nodiscard]] Result<Procfile> parseProcfile(std::string_view text);

// The argument of `sh -c` for one of its commands.
std::string shellLineOf(const std::string& command);

// A line is unused if its command is neither a `run` of the application nor its `pre_deploy`.
ops::ProcfileUse compareProcfile(const Procfile& procfile, const Inventory& inventory,
                                 const ServiceName& application);

}  // namespace cctl::cli
