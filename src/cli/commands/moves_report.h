// Reports what `migrate`, `drain`, `undrain` and `rebalance` have moved.
#pragma once

#include <string>

#include "base/json.h"
#include "cli/terminal/terminal.h"
#include "ops/commands/moves.h"

namespace cctl::cli {

Json movesJson(const ops::MigrateOutcome& outcome);
std::string movesText(const ops::MigrateOutcome& outcome, bool dry_run, const Painter& painter);
std::string describeFailedMoves(const ops::Operation& operation,
                                const ops::MigrateOutcome& outcome);
size_t movedCount(const ops::MigrateOutcome& outcome);
int movesExitCode(const ops::MigrateOutcome& outcome);

}  // namespace cctl::cli
