// A generation on the disk: ROOT/services/S/instances/I/generations/N/{spec.json,conf,run}, and
// what its instance shares between generations.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "protocol/generation_spec.h"
#include "shim/os/users.h"

namespace cctl::shim {

// Everything about a spec that can be judged without looking at the host. kRefused or kBadInput.
[[nodiscard]] Result<void> checkSpec(const protocol::GenerationSpec& spec);
[[nodiscard]] Result<void> checkConfig(const std::vector<protocol::ConfigFile>& config);

// Nothing: runs as the shim. kRefused when the shim is not root and another user is asked for.
[[nodiscard]] Result<std::optional<User>> userOf(const protocol::GenerationSpec& spec);

// Not there, or there whole: written beside and renamed. The same spec again is fine; another one
// under the number of an existing generation is kRefused. Removes what killed shims have left half
// written of the instance's generations.
[[nodiscard]] Result<void> writeGeneration(const std::string& root,
                                           const protocol::GenerationSpec& spec);
// Creates `dir` with the conf and run directories and the spec, as for a generation.
[[nodiscard]] Result<void> writeGenerationFiles(const std::string& dir,
                                                const protocol::GenerationSpec& spec);
// Creates the generation's {{tmp_dir}}, which only its user may enter.
[[nodiscard]] Result<void> makeTmpDir(const std::string& root,
                                      const protocol::GenerationSpec& spec);
// From spec.json or its copy, whichever is whole; a damaged spec.json is written anew.
[[nodiscard]] Result<protocol::GenerationSpec> readGeneration(const std::string& root,
                                                              const protocol::InstanceRef& ref,
                                                              int generation);
// Writes a damaged copy anew as well, so that the next damage costs nothing either.
void mendSpec(const std::string& root, const protocol::InstanceRef& ref, int generation);
// The directories that generations share, log, core and data, belong to the user of the one that is
// started by order; the files in them follow at its start (storage/owners.h).
[[nodiscard]] Result<void> claimDirs(const std::string& root, const protocol::GenerationSpec& spec);
// Makes again what somebody has removed of the generation and of the directories that it shares
// with others, log, core and data.
[[nodiscard]] Result<void> restoreFiles(const std::string& root,
                                        const protocol::GenerationSpec& spec);
// Writes anew the files of conf/ that are not as they were generated: the names of these.
[[nodiscard]] Result<std::vector<std::string>> restoreConfig(const std::string& root,
                                                             const protocol::GenerationSpec& spec);
// Replaces spec.json and each file of conf/, and removes the files that `spec` does not name.
[[nodiscard]] Result<void> rewriteConfig(const std::string& root,
                                         const protocol::GenerationSpec& spec);

// Points `current` at the generation, atomically.
[[nodiscard]] Result<void> linkCurrent(const std::string& root, const protocol::InstanceRef& ref,
                                       int generation);

}  // namespace cctl::shim
