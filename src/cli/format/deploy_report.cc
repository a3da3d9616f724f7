#include "cli/format/deploy_report.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/exit_codes.h"
#include "cli/format/failure_summary.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/repository/commit_build.h"
#include "cli/terminal/escape.h"
#include "model/core/node_set.h"
#include "ops/advice/remedies.h"

namespace cctl::cli {
namespace {

Json deployJson(const ops::DeployRequest& request, const ops::DeployOutcome& outcome, int exit_code,
                bool diff) {
  Json failures = Json::array();
  Json skipped = Json::array();
  Json missed = Json::array();
  Json waves = Json::array();
  for (const auto& failure : outcome.failures) failures.push_back(failureJson(failure));
  for (const auto& failure : outcome.laterFailures()) failures.push_back(failureJson(failure));
  for (const HostName& host : outcome.skipped) skipped.push_back(host.str());
  for (const auto& [host, error] : outcome.propagation.missed)
    missed.push_back({{"host", host.str()}, {"error", error.message}});
  for (const Wave& wave : outcome.plan.waves) waves.push_back(wave.title);
  Json json = {{"format", 1},
               {"service", request.service.str()},
               {"version", request.version.str()},
               {"previous_version", outcome.previous_version},
               {"dry_run", request.dry_run},
               {"instances", outcome.instances},
               {"ready", outcome.ready},
               {"changes", waves},
               {"held", idsJson(outcome.plan.held)},
               {"stopped_runs", idsJson(outcome.ended_runs)},
               {"unfinished", outcome.unfinished},
               {"canary", outcome.canary_waits && !outcome.error},
               {"failures", failures},
               {"skipped_hosts", skipped},
               {"missed_hosts", missed},
               {"evidence", outcome.evidence},
               {"error", outcome.error ? Json(outcome.error->message) : Json()},
               {"exit", exit_code},
               {"milliseconds", outcome.took.count()}};
  if (request.dry_run) json["dependants"] = dependantsJson(outcome.dependants);
  if (request.dry_run) json["downtime"] = downtimeJson(outcome.downtime);
  if (diff) json["plan"] = planJson(outcome.planned, outcome.plan, true);
  return json;
}

std::string downText(const std::vector<InstanceId>& down) {
  if (down.empty()) return "";
  return fmt::format(", but {} {} not serving", foldNames(down), down.size() == 1 ? "is" : "are");
}

// After a rollback. Versions other than the previous one may have been running too.
std::string asBefore(const ops::DeployOutcome& outcome) {
  const std::string& before = outcome.previous_version;
  if (before.empty()) return "no instance runs, as before";
  if (outcome.serving && !outcome.serving->contains(Version(before))) return "the change is undone";
  std::string others;
  const auto& observed = outcome.planned.observed;
  const auto runs_before = [&](const InstanceId& id) {
    return std::any_of(observed.begin(), observed.end(), [&](const ObservedInstance& one) {
      return one.id == id && one.running && one.version.str() == before;
    });
  };
  for (const ObservedInstance& one : observed)
    if (one.current && one.running && !runs_before(one.id))
      others += fmt::format("{}{} at {}", others.empty() ? "" : ", ", one.id, one.version);
  if (!others.empty()) return fmt::format("all is as before: {}, but {}", before, others);
  if (!outcome.unfinished.empty())
    return fmt::format("all is as it was, with the rollout of {} not finished", outcome.unfinished);
  return fmt::format("version {} is back{}", before, downText(outcome.down));
}

// The last line of a deploy, which gives the state now.
std::string deployResult(const ops::DeployRequest& request, const ops::DeployOutcome& outcome) {
  const std::string what = fmt::format("{} {}", request.service, request.version);
  const std::string took = humanDuration(outcome.took);
  if (request.dry_run) return fmt::format("{}: dry run, nothing was changed\n", what);
  if (!outcome.error && outcome.canary_waits)
    return fmt::format(
        "{0}: the canary is ready after {1}, and waits{2}\n'clusterctl deploy {0}' finishes the "
        "rollout, and 'clusterctl rollback {3} --change {4}' ends it\n",
        what, took, leftAloneText(outcome.failures, {}), request.service, outcome.change);
  if (!outcome.error && request.canary_only)
    return fmt::format("{}: no canary was started, because no instance of it would change\n", what);
  if (!outcome.error) {
    std::string text =
        fmt::format("{}: {} of {} ready in {}", what, outcome.ready,
                    counted(static_cast<size_t>(outcome.instances), "instance"), took);
    if (outcome.plan.empty())
      text = fmt::format(
          "{}: {}, {} of {} ready", what,
          outcome.previous_version != request.version.str() ? "is now the desired version"
          : request.repeat_hooks                            ? "no instance was changed"
                                                            : "nothing to do",
          outcome.ready, counted(static_cast<size_t>(outcome.instances), "instance"));
    if (!outcome.plan.held.empty())
      text += fmt::format(", {} left stopped", outcome.plan.held.size());
    text += leftAloneText(outcome.failures, outcome.skipped);
    if (outcome.post_deploy)
      text += "; post_deploy did not succeed, and the same deploy runs it again";
    return text + "\n";
  }
  if (outcome.ended_in_watch) return fmt::format("{}: {}\n", what, outcome.error->message);
  if (outcome.not_begun)
    return fmt::format("{}: failed after {}; no instance was changed\n", what, took);
  if (outcome.unrecorded)
    return fmt::format("{}: {} of {} ready, but {}\nrun the same command again to record it\n",
                       what, outcome.ready,
                       counted(static_cast<size_t>(outcome.instances), "instance"),
                       outcome.error->message);
  switch (outcome.error->code) {
    case Code::kRolledBack:
      return fmt::format("{}: failed after {}; {}\n", what, took, asBefore(outcome));
    case Code::kCancelled:
      if (outcome.interrupted_as_before)
        return fmt::format("{}: interrupted after {}; {}\n", what, took, asBefore(outcome));
      return fmt::format(
          "{}: interrupted after {}; the step in progress was rolled back, instances done before "
          "stay: see 'clusterctl status {}', run the same command to continue\n",
          what, took, request.service);
    case Code::kFailed:
      return fmt::format(
          "{}: failed after {}, and was not rolled back, except for the instances that failed; see "
          "'clusterctl status {}'\n",
          what, took, request.service);
    default:
      return fmt::format(
          "{}: failed after {}, and could not be undone completely; see 'clusterctl status {}'\n",
          what, took, request.service);
  }
}

std::string deployPlanText(const ServiceName& service, const ops::DeployOutcome& outcome,
                           const Context& context) {
  const Painter& painter = context.painter();
  std::string text;
  if (!outcome.unfinished.empty())
    text = fmt::format(
        "{}: a rollout of {} is incomplete; this one continues from its current state\n", service,
        outcome.unfinished);
  text += planText(outcome.planned, outcome.plan, painter, context.globals().verbose > 0);
  for (const std::string& route : outcome.routes) text += "    " + route + "\n";
  return text + dependantsText(outcome.dependants) + downtimeText(outcome.downtime);
}

int deployExitCode(const ops::DeployOutcome& outcome) {
  if (outcome.error) return exitCodeOf(*outcome.error, Leaves::kChangesUnlessRolledBack);
  if (const auto later = outcome.laterFailures(); !later.empty())
    return failuresExitCode(later, {});
  return failuresExitCode(outcome.failures, outcome.skipped);
}

std::string nextStepText(const ops::DeployRequest& request, const ops::DeployOutcome& outcome,
                         bool has_log) {
  if (!outcome.advice.empty()) return "next: " + outcome.advice + "\n";
  if (outcome.failures.empty() || (outcome.error && outcome.error->code == Code::kCancelled))
    return "";
  const ops::InstanceFailure& first = mainFailure(outcome.failures);
  // A partial rollback has a remedy that names its change; repeating it plainly might undo it.
  if (first.cause.code == Code::kNoSpace &&
      std::ranges::count(outcome.next, ops::Aim::kFinish, &ops::NextStep::aim) > 0)
    return "";
  if (first.cause.code == Code::kNoSpace && outcome.error && !request.skip_unreachable)
    return fmt::format("next: make room on {}, or add --skip-unreachable to go on without it\n",
                       first.host);
  if (has_log || first.unreachable || first.cause.code == Code::kNoSpace)
    return nextStepAfter(first, has_log);
  if (isVersionOfCommit(request.version))
    return fmt::format("next: fix the cause, commit, and run 'clusterctl deploy {}'\n",
                       request.service);
  return fmt::format("next: fix the cause, and run 'clusterctl deploy {} {}' again\n",
                     request.service, request.version);
}

Json processesJson(ops::DeployRequest request, const ops::DeployOutcomes& processes, bool diff) {
  Json list = Json::array();
  for (const ops::DeployOutcome& one : processes) {
    request.service = one.service;
    list.push_back(deployJson(request, one, deployExitCode(one), diff));
  }
  return list;
}

// What only `deploy` or only `rollback` shows.
struct RolloutExtras {
  const JobTimes* jobs = nullptr;
  const Timings* timings = nullptr;
  Json keys = Json::object();
  bool is_partial = false;
};

int showOutcomes(Context& context, const ops::DeployRequest& request,
                 const ops::DeployOutcomes& processes, const RolloutExtras& extras) {
  const auto& [jobs, timings, keys, is_partial] = extras;
  const ops::DeployOutcome outcome = ops::combineOutcomes(processes);
  const bool is_application = outcome.service != request.service;
  const bool diff = context.globals().diff;
  int exit_code = withPropagation(outcome.propagation, deployExitCode(outcome));
  if (exit_code == kExitOk && is_partial && !request.dry_run) exit_code = kExitPartial;
  warnMissed(context, outcome.propagation.missed);
  std::vector<std::string> urls;
  for (const ops::DeployOutcome& one : processes) urls.append_range(one.urls);
  if (context.json()) {
    if (!outcome.advice.empty()) context.progress().warning("", outcome.advice);
    if (!outcome.next.empty()) context.progress().warning("", ops::remediesText(outcome.next));
    Json json = deployJson(request, outcome, exit_code, diff && !is_application);
    json.update(keys);
    if (is_application) json["processes"] = processesJson(request, processes, diff);
    if (jobs != nullptr) json.update({{"next_runs", jobs->utc}, {"urls", urls}});
    if (timings != nullptr) json["timings"] = timings->json();
    context.printJson(withPropagation(outcome.propagation, std::move(json)));
    return exit_code;
  }
  std::string text;
  for (const ops::DeployOutcome& one : processes) {
    if (request.dry_run && is_application) text += one.service.str() + ":\n";
    if (request.dry_run) text += deployPlanText(one.service, one, context);
    if (diff) text += diffText(changesOf(one.planned, one.plan), context.painter());
  }
  const bool is_verbose = context.globals().verbose > 0;
  text += failureSummary(outcome.failures, is_verbose);
  if (const auto later = outcome.laterFailures(); !later.empty())
    text += failureSummary(later, is_verbose);
  if (outcome.error && outcome.error->code != Code::kCancelled && !outcome.unrecorded &&
      !outcome.ended_in_watch)
    text += errorBeyond(outcome.failures, *outcome.error);
  text += evidenceText(outcome);
  if (context.inMaster() && !outcome.evidence.empty())
    text += fmt::format("that directory is on the master's machine, {}\n",
                        ops::currentIdentity().machine);
  const bool has_log = std::ranges::any_of(processes, [&](const ops::DeployOutcome& one) {
    return !outcome.failures.empty() && one.hasLogOf(mainFailure(outcome.failures));
  });
  text += nextStepText(request, outcome, has_log) + waysRoundText(outcome.next);
  if (outcome.canary_waits && !outcome.error && !outcome.shares.empty())
    text += outcome.shares + "\n";
  if (jobs != nullptr && !outcome.error && !outcome.canary_waits) text += jobs->text;
  for (const ops::DeployOutcome& one : processes)
    if (one.serving) text += servingText(one.service, *one.serving);
  text += deployResult(request, outcome) + (timings != nullptr ? timings->text() : "");
  for (const std::string& url : urls) text += url + "\n";
  context.print(text);
  return exit_code;
}

// Empty after a failure, when it would read as a success.
std::string undoneSettingsText(const ServiceName& service, const ops::RollbackOutcome& outcome) {
  const bool has_failed = std::ranges::any_of(outcome.processes, [](const ops::DeployOutcome& one) {
    return one.error || !one.failures.empty();
  });
  if (has_failed || outcome.settings.empty()) return "";
  return printableLine(fmt::format("the rollback of {} covers these settings: {}", service,
                                   fmt::join(outcome.settings, ", "))) +
         "\n";
}

}  // namespace

int showDeploy(Context& context, const ops::DeployRequest& request,
               const ops::DeployOutcomes& processes, const JobTimes* jobs, const Timings* timings) {
  return showOutcomes(context, request, processes, {jobs, timings});
}

int showRollback(Context& context, const ops::DeployRequest& request,
                 const ops::RollbackOutcome& outcome) {
  const Json keys{{"change", outcome.change.empty() ? Json() : Json(outcome.change)},
                  {"settings", outcome.settings},
                  {"kept", outcome.kept},
                  {"already_undone", !outcome.done.empty()}};
  if (outcome.done.empty()) {
    if (!context.json()) context.print(undoneSettingsText(request.service, outcome));
    return showOutcomes(context, request, outcome.processes,
                        {.keys = keys, .is_partial = outcome.leaves_process});
  }
  ops::DeployOutcome nothing;
  nothing.previous_version = request.version.str();
  Json json = deployJson(request, nothing, kExitOk, false);
  json.update(keys);
  context.printEither(json, fmt::format("{} {}: nothing to do; {}\n", request.service,
                                        request.version, printableLine(outcome.done)));
  return kExitOk;
}

}  // namespace cctl::cli
