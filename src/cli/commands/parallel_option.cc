#include "cli/commands/parallel_option.h"

#include <CLI/CLI.hpp>

namespace cctl::cli {

void addParallelOption(CLI::App& app, size_t& parallel) {
  constexpr int kMostThreads = 1'000;
  app.add_option("--parallel", parallel)->check(CLI::Range(1, kMostThreads));
}

}  // namespace cctl::cli
