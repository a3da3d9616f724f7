// Looks up on this host what a plan needs, and returns the plan.
#pragma once

#include "shim/launch/plan.h"

namespace cctl::shim {

struct Host;

bool isExecutableFile(const std::string& path);

// With `shared` paths, a ReleaseLinker must have run before with the same `files_dir`.
[[nodiscard]] Result<Launch> planOnHost(const Host& host, const protocol::GenerationSpec& spec,
                                        const Invocation& invocation);
// For Purpose::kTool and kLookup. argv[0] is a path, or a name in PATH.
Launch planTool(std::vector<std::string> argv);
Launch planLookup(std::vector<std::string> argv);
// `env` adds to the environment of a tool. The path is empty if the host has no restic.
Launch planRestic(std::vector<std::string> arguments, std::map<std::string, std::string> env);
Launch planSqlite(std::vector<std::string> arguments);

// Bit N is capability N. kRefused if the shim cannot grant them.
[[nodiscard]] Result<uint64_t> capabilitiesOf(const protocol::GenerationSpec& spec);

}  // namespace cctl::shim
