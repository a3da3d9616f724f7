// `--parallel N`, which `apply`, `restart`, `drain` and `undrain` share.
#pragma once

#include <cstddef>

#include "cli/command.h"

namespace cctl::cli {

void addParallelOption(CLI::App& app, size_t& parallel);

}  // namespace cctl::cli
