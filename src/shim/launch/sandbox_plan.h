// Decides which mounts make the sandbox of a plain program. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "protocol/generation_spec.h"
#include "shim/os/sandbox.h"

namespace cctl::shim {

// By the path at which a sandbox shows each: the account's own directory on the host.
using PrivateDirs = std::map<std::string, std::string>;

struct SandboxFacts {
  std::string root;
  std::string real_root;  // without symbolic links
  PrivateDirs private_dirs;
  std::vector<std::string> proc_mounts{};  // below /proc; a new one would lack them
  std::string core_dir{};                  // that core_pattern names, if the program leaves cores
  uint64_t host_mounts = 0;                // see SandboxPlan
};

// kBadInput if it has too many mounts.
[[nodiscard]] Result<SandboxPlan> planSandbox(const protocol::GenerationSpec& spec,
                                              const SandboxFacts& facts);

// Where the host has what a sandbox shows at `path`. Empty unless that is in a private directory.
std::string pathOutsideSandbox(const PrivateDirs& dirs, const std::string& path);

}  // namespace cctl::shim
