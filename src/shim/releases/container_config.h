// The config files of a container.
//
// Its program may change its user, so the files keep the manifest's modes even if they have
// secrets. The directory above them keeps the host's users out.
#pragma once

#include <sys/types.h>

#include <string>

#include "base/result.h"
#include "protocol/generation_spec.h"
#include "shim/os/users.h"

namespace cctl::shim {

// Writes a container's config file, with the owner of `conf_dir`.
[[nodiscard]] Result<void> writeContainerConfig(const ContainerSettings& settings,
                                                const std::string& conf_dir,
                                                const protocol::ConfigFile& file, mode_t mode);

// Changes the owner of `path` and of all below it.
[[nodiscard]] Result<void> giveConfigTo(const User& user, const std::string& path);

}  // namespace cctl::shim
