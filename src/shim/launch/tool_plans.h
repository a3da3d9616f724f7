// Plans the start of a host's program that the shim runs for itself.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "shim/launch/plan.h"

namespace cctl::shim {

// For Purpose::kTool and kLookup. argv[0] is a path, or a name in PATH.
Launch planTool(std::vector<std::string> argv);
Launch planLookup(std::vector<std::string> argv);
// `env` adds to the environment of a tool. The path is empty if the host has no restic.
Launch planRestic(std::vector<std::string> arguments, std::map<std::string, std::string> env);
Launch planSqlite(std::vector<std::string> arguments);

}  // namespace cctl::shim
