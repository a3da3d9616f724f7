// What can be told of a roll-out before any host is asked.
#pragma once

#include "model/config/inventory.h"
#include "model/core/release_info.h"

namespace cctl::ops {

// kBadInput when `run` names no program of the release. What a template names, what lies behind a
// directory's link, and a bare name that is looked up in PATH only hosts can tell. Also kBadInput
// when a `shared` path lies below a file or link of the release.
[[nodiscard]] Result<void> checkProgram(const Manifest& manifest, const ReleaseInfo& release);
// The same for the programs of pre_deploy and post_deploy.
[[nodiscard]] Result<void> checkHookPrograms(const Manifest& manifest, const ReleaseInfo& release);

// What to do if the release has `program` below its only top folder, as an archive from Gradle
// does. Empty otherwise.
std::string adviceOnTopFolder(const std::string& program, const ReleaseInfo& release);

}  // namespace cctl::ops
