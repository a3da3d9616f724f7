#include "cli/commands/moves_report.h"

#include <nlohmann/json.hpp>

#include "cli/commands/after_failure.h"
#include "cli/exit_codes.h"
#include "cli/format/failure_summary.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"

namespace cctl::cli {
namespace {

// What could not all be put back may run at either place; the error says where.
std::string_view howFar(const ops::ServiceMoves& moves) {
  if (!moves.outcome) return "NOT moved";
  if (!moves.outcome->error || moves.outcome->unrecorded) return "moved";
  return moves.outcome->error->code == Code::kPartial ? "only partly moved" : "NOT moved";
}

}  // namespace

Json movesJson(const ops::MigrateOutcome& outcome) {
  Json services = Json::array();
  for (const ops::ServiceMoves& one : outcome.services) {
    Json moves = Json::array(), failures = Json::array();
    for (const Move& move : one.moves)
      moves.push_back(
          {{"instance", move.id.text()}, {"from", move.from.str()}, {"to", move.to.str()}});
    if (one.outcome)
      for (const auto& failure : one.outcome->failures) failures.push_back(failureJson(failure));
    const bool done = one.outcome && !one.outcome->error;
    services.push_back(
        {{"service", one.service.str()},
         {"version", one.version.str()},
         {"moves", moves},
         {"done", done},
         {"stopped_runs", one.outcome ? idsJson(one.outcome->ended_runs) : Json::array()},
         {"dependants", one.outcome ? dependantsJson(one.outcome->dependants) : Json::array()},
         {"downtime", one.outcome ? downtimeJson(one.outcome->downtime) : Json::array()},
         {"failures", failures}});
  }
  return services;
}

std::string movesText(const ops::MigrateOutcome& outcome, bool dry_run, const Painter& painter) {
  std::string text;
  for (const ops::ServiceMoves& one : outcome.services) {
    if (dry_run && one.outcome)
      text += planText(one.outcome->planned, one.outcome->plan, painter) +
              dependantsText(one.outcome->dependants) + downtimeText(one.outcome->downtime);
    if (one.outcome)
      for (const auto& failure : one.outcome->failures) text += failureText(failure);
    for (const Move& move : one.moves)
      text += fmt::format("{} {}: {} → {}\n", move.id, dry_run ? "would move" : howFar(one),
                          move.from, move.to);
  }
  return text;
}

std::string describeFailedMoves(const ops::Operation& operation,
                                const ops::MigrateOutcome& outcome) {
  LeftOut failed;
  for (const ops::ServiceMoves& one : outcome.services)
    if (one.outcome) failed.add(*one.outcome);
  return (outcome.error ? errorBeyond(failed.failures, *outcome.error) : "") +
         describeAfterFailure(operation, failed.failures, failed.hosts,
                              FailedInstances::kAreRemoved);
}

size_t movedCount(const ops::MigrateOutcome& outcome) {
  size_t count = 0;
  for (const ops::ServiceMoves& one : outcome.services)
    if (one.outcome && !one.outcome->error) count += one.moves.size();
  return count;
}

// After something was moved, a failure is "partly", whatever became of the rest.
int movesExitCode(const ops::MigrateOutcome& outcome) {
  if (!outcome.error) {
    LeftOut left_out;
    for (const ops::ServiceMoves& one : outcome.services)
      if (one.outcome) left_out.add(*one.outcome);
    return left_out.exitCode();
  }
  if (outcome.error->code == Code::kCancelled) return kExitInterrupted;
  return outcome.hasMovedAny() ? kExitPartial : exitCodeOf(outcome.error->code);
}

}  // namespace cctl::cli
