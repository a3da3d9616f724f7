// Plans for people and for scripts.
#pragma once

#include <string>

#include "base/json.h"
#include "cli/terminal/terminal.h"
#include "model/plan/planned_change.h"
#include "ops/plan/dependent_plan.h"
#include "ops/serving/downtime.h"

namespace cctl::cli {

// "environment variable MODE changed; it is not ready"
std::string reasonsText(const PlannedChange& change);

// "start", "reload", …; "update" if only the shim's settings change.
std::string_view changeVerb(const PlannedChange& change);

// "withdraw the endpoints → drain the old processes for up to 2 s → remove from the host"
std::string stepsText(const Wave& wave);
// The changes of a plan, wave by wave; then what is left alone.
std::string planText(const PlanInput& input, const Plan& plan, const Painter& painter,
                     bool shows_steps = true);
// Who follows the changed endpoints, and what that does to them; a line each.
std::string dependantsText(const std::vector<ops::DependantChange>& dependants);
// [{"service", "on_change", "batch", "instances": {"web/0": 3}}]
std::string downtimeText(const ops::Downtime& downtime);
Json downtimeJson(const ops::Downtime& downtime);
Json dependantsJson(const std::vector<ops::DependantChange>& dependants);
// How generated files change, as `diff -u` writes it, each difference once for all the instances
// that it is the same for (the lines around it are the first one's); empty when none does.
std::string diffText(const std::vector<PlannedChange>& changes, const Painter& painter);
// A difference of one file of one instance, for the above.
struct FileDiff {
  std::string instance;  // "web/0"
  std::string path;
  std::string text;  // unified
};
std::string diffText(const std::vector<FileDiff>& diffs, const Painter& painter);
std::vector<FileDiff> diffsOf(const std::string& instance,
                              const std::vector<FileDifference>& files);

// "1 instance to start, 2 to replace, 1 to remove"; "nothing to do"
std::string countsText(const std::vector<PlannedChange>& changes);

// {"action", "instance", "host", "from_host", "version", "why"}, and with `diff` "files":
// [{"path", "diff"}]
Json changeJson(const PlannedChange& change, bool diff);
// {"changes": […], "waves": [{"title", "steps": […]}], "kept": […], "held": […],
// "runs_in_progress": […]}
Json planJson(const PlanInput& input, const Plan& plan, bool diff);
Json diffsJson(const std::vector<FileDiff>& diffs);  // [{"path", "diff"}]

}  // namespace cctl::cli
