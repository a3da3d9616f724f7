// Gives a plain program its part of the host: a home, temporary directories, a sandbox and a bound
// on its processes.
#pragma once

#include "shim/launch/plan.h"

namespace cctl::shim {

// Creates the directories, and adds the rest to `launch`. `user` is the one that it runs as.
[[nodiscard]] Result<void> addHostShare(const std::string& root,
                                        const protocol::GenerationSpec& spec, const User& user,
                                        Launch& launch);

// Those sources of mounts that the host lacks, and that the shim does not create.
std::vector<std::string> findMissingSources(std::vector<std::string> sources);
// kRefused if the host lacks a path that a plain program mounts.
[[nodiscard]] Result<void> checkMountSources(const protocol::GenerationSpec& spec);

// kRefused if the generation needs a sandbox that this host cannot give.
[[nodiscard]] Result<void> checkHostCanSandbox(const protocol::GenerationSpec& spec);

}  // namespace cctl::shim
