// This process's standard input, as the input of `run`.
#pragma once

#include <memory>

#include "ops/runs/run_input.h"

namespace cctl::cli {

// Byte for byte, until it ends.
std::unique_ptr<ops::RunInput> pipedInput();
// While the command runs, every key goes to the command, also Ctrl-C.
// kUsage unless standard input is a terminal. `on_start` must clear the screen of progress.
[[nodiscard]] Result<std::unique_ptr<ops::RunInput>> terminalInput(std::function<void()> on_start);

// Whether a file or a pipe on standard input has bytes that nobody has read.
bool isInputWaiting();

}  // namespace cctl::cli
