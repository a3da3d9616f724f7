// `--parallel N`, which `apply`, `restart`, `drain` and `undrain` share.
#pragma once

#include <CLI/CLI.hpp>
#include <cstddef>

namespace cctl::cli {

inline CLI::Option* addParallelOption(CLI::App& app, size_t& parallel) {
  constexpr int kMost = 1'000;  // each is a thread
  return app.add_option("--parallel", parallel)->check(CLI::Range(1, kMost));
}

}  // namespace cctl::cli
