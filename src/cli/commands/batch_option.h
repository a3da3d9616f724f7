// `--batch SIZE`, which `deploy`, `rollback` and `restart` share.
#pragma once

#include <optional>

#include "cli/command.h"
#include "model/config/manifest.h"

namespace cctl::cli {

void addBatchOption(CLI::App& app, std::optional<Batch>& batch);

}  // namespace cctl::cli
