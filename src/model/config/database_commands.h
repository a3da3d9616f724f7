// The `dump` and `load` that `backup.database` stands for.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "model/config/manifest.h"
#include "model/core/database_scripts.h"

namespace cctl {

// As one more word of the command, which sh takes as $0, this tells `load` that the dump is of
// another service. postgres_load.h and mariadb_load.h describe the effect.
inline constexpr char kLoadOfOtherService[] = "refresh";

// The scripts may contain template tags. kBadInput for an unknown `database`, or if the manifest
// does not show how to reach the server.
[[nodiscard]] Result<DatabaseScripts> scriptsOfDatabase(std::string_view database,
                                                        const Manifest& manifest);

}  // namespace cctl
