#include "ops/change/outcome.h"

#include <algorithm>
#include <span>

namespace cctl::ops {
namespace {

int severityOf(const std::optional<Error>& error) {
  if (!error) return 0;
  if (error->code == Code::kRolledBack) return 1;
  if (error->code == Code::kCancelled) return 2;
  return error->code == Code::kFailed ? 3 : 4;
}

}  // namespace

DeployOutcome plannedOutcome(const ServicePlan& plan, const SeenPlan& seen) {
  DeployOutcome outcome;
  outcome.service = plan.service;
  outcome.owner = plan.inventory;
  outcome.planned = plan.planned;
  outcome.plan = plan.plan;
  outcome.routes = plan.routes;
  outcome.dependants = plan.dependants;
  outcome.skipped = plan.skipped;
  outcome.previous_version = plan.deployed;
  outcome.unfinished = seen.planned.snapshot.desired.unfinished();
  outcome.canary_waits = seen.planned.leavesCanary();
  outcome.instances = static_cast<int>(seen.planned.intent.instances.size());
  outcome.advice = seen.advice;
  return outcome;
}

void DeployOutcome::takeResult(const Planned& of, const PlanOutcome& done) {
  change = of.intent.change.id;
  error = done.error;
  failures = done.failures;
  if (of.intent.is_recovery &&
      done.lost.size() + of.intent.skipped.size() > of.intent.mostUnreachable())
    for (InstanceFailure& one : failures) one.exceeds_budget = true;
  unrecorded = done.unrecorded;
  ended_in_watch = done.ended_in_watch;
  ended_runs = done.results.ended_runs;
  shares = done.results.shares;
  interrupted_as_before = done.ended_as_before && unfinished.empty();
  ready = countReady(of, done);
  skipped.insert(skipped.end(), done.lost.begin(), done.lost.end());
}

std::vector<InstanceFailure> DeployOutcome::laterFailures() const {
  std::vector<InstanceFailure> all = backups;
  if (post_deploy) all.insert(all.begin(), *post_deploy);
  return all;
}

bool DeployOutcome::hasLogOf(const InstanceFailure& failure) const {
  return !not_begun && std::ranges::any_of(planned.observed, [&](const ObservedInstance& one) {
    return one.id == failure.id && one.host == failure.host;
  });
}

ChangeEnd DeployOutcome::end() const {
  if (error) return ChangeEnd::of(error);
  std::vector<std::string> parts;
  for (const InstanceFailure& one : failures) parts.push_back(one.text());
  if (planned.canary_only) parts.emplace_back(kStoppedAfterCanary);
  for (const InstanceFailure& one : laterFailures()) parts.push_back(one.problem);
  for (const HostName& host : skipped) parts.push_back(fmt::format("skipped: {}", host));
  return parts.empty() ? ChangeEnd()
                       : ChangeEnd{Ending::kPartial, fmt::format("{}", fmt::join(parts, "; "))};
}

std::optional<Error> worseOf(const std::optional<Error>& first,
                             const std::optional<Error>& second) {
  return severityOf(second) > severityOf(first) ? second : first;
}

DeployOutcome combineOutcomes(const DeployOutcomes& outcomes) {
  DeployOutcome all = outcomes.front();
  for (const DeployOutcome& one : std::span(outcomes).subspan(1)) {
    all.failures.append_range(one.failures);
    addForeseen(one.dependants, all.dependants);
    all.downtime.insert(one.downtime.begin(), one.downtime.end());
    for (const HostName& host : one.skipped)
      if (std::ranges::count(all.skipped, host) == 0) all.skipped.push_back(host);
    all.planned.observed.append_range(one.planned.observed);
    all.plan.waves.append_range(one.plan.waves);
    all.plan.held.append_range(one.plan.held);
    all.evidence.append_range(one.evidence);
    all.ended_runs.append_range(one.ended_runs);
    if (all.advice.empty()) all.advice = one.advice;
    if (all.shares.empty()) all.shares = one.shares;
    if (!all.post_deploy) all.post_deploy = one.post_deploy;
    all.backups.append_range(one.backups);
    all.down.append_range(one.down);
    for (const NextStep& step : one.next)
      if (std::ranges::count(all.next, step) == 0) all.next.push_back(step);
    all.instances += one.instances;
    all.ready += one.ready;
    all.canary_waits |= one.canary_waits;
    if (all.unfinished.empty()) all.unfinished = one.unfinished;
    const bool is_down = one.serving && one.serving->empty() && !one.plan.empty();
    const bool is_worse = severityOf(one.error) > severityOf(all.error);
    if (is_down || is_worse) all.serving = one.serving;
    if (!is_worse) continue;
    all.error = one.error;
    all.unrecorded = one.unrecorded;
    all.ended_in_watch = one.ended_in_watch;
    all.interrupted_as_before = one.interrupted_as_before;
  }
  return all;
}

}  // namespace cctl::ops
