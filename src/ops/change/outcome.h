// What has become of one service's rollout or removal.
#pragma once

#include "ops/change/proposal.h"
#include "ops/change/seen.h"
#include "ops/state/change_record.h"

namespace cctl::ops {

struct DeployOutcome : ChangeOutcome {
  ServiceName service;
  std::shared_ptr<const void> owner;  // of the manifest in `planned`
  PlanInput planned;                  // what the plan was made from
  Plan plan;
  std::vector<std::string> routes;  // as in ServicePlan
  std::vector<std::string> urls;    // after a `deploy` that has succeeded
  std::string change;               // its ID
  std::string previous_version;     // empty: first deploy
  std::string unfinished;           // an earlier roll-out that did not end, and whose: "2.0.0 by …"
  int instances = 0;                // that should run
  int ready = 0;                    // of these, on the wanted version when it ended
  bool unrecorded = false;          // all is done, but the registry was not updated: see `error`
  bool ended_in_watch = false;      // see PlanOutcome
  bool interrupted_as_before = false;  // in its first wave, which was rolled back
  bool not_begun = false;              // `check` or pre_deploy failed before any instance changed
  bool canary_waits = false;           // the rollout stays open after its canary
  std::vector<std::string> evidence;   // directories that were written
  std::vector<InstanceId> ended_runs;  // jobs whose run was stopped before it had finished
  std::string advice;                  // on dependencies that are not deployed
  std::string shares;                  // of failed requests, on the new and the old instances
  std::optional<InstanceFailure> post_deploy;  // its failure; the rollout stays
  std::vector<InstanceFailure> backups;        // that have failed or must be restored; the same
  // After a failure: how many instances of each version serve. Nullopt if that is unknown.
  std::optional<std::map<Version, size_t>> serving;
  std::vector<InstanceId> down;  // after a failure: those that should serve, and do not
  Remedies next;                 // ways round the failures

  std::vector<InstanceFailure> laterFailures() const;  // those two
  // False for a new instance, which is removed with its log if it fails. The evidence has a copy.
  bool hasLogOf(const InstanceFailure& failure) const;

  void takeResult(const Planned& of, const PlanOutcome& done);
  // For the history. What the budgets of `upgrade` let pass is not all that was asked for.
  ChangeEnd end() const;
};

using DeployOutcomes = std::vector<DeployOutcome>;  // of one group, in order

// What is known before the plan runs.
DeployOutcome plannedOutcome(const ServicePlan& plan, const SeenPlan& seen);

// Pure. The error that decides how a command on several services ends; the first of equal ones.
std::optional<Error> worseOf(const std::optional<Error>& first, const std::optional<Error>& second);
// Pure. The result of a group. It counts as rolled back only if every service is.
DeployOutcome combineOutcomes(const DeployOutcomes& outcomes);

}  // namespace cctl::ops
